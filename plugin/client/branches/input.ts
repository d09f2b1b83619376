// The input of an action on its way to phase two: the coordinator keeps it as JSON, in the application data of the
// branch.
import { fieldsOf } from '../../../tc-core/base/http-client.ts'
import type { BranchRole } from '../../../tc-core/wire/branch-roles.ts'
import { SeataError } from '../common/errors.ts'

/** The size of application data that our coordinator and Java's both accept by default. */
export const MAX_DATA_BYTES = 64_000

type Omitted = undefined | symbol | ((...args: never[]) => unknown)

/** What `JSON.parse(JSON.stringify(value))` returns for a value of type `T`. */
export type AfterJson<T> = unknown extends T
  ? T
  : T extends { toJSON(): infer Json }
    ? AfterJson<Json>
    : // biome-ignore lint/suspicious/noConfusingVoidType: an action without input has this type
      T extends string | number | boolean | null | undefined | void
      ? T
      : T extends Omitted
        ? undefined
        : T extends bigint | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
          ? never
          : T extends readonly unknown[]
            ? {
                [Index in keyof T]: T[Index] extends infer Item
                  ? Item extends Omitted
                    ? null
                    : AfterJson<Item>
                  : never
              }
            : {
                [Key in keyof T as Key extends symbol ? never : T[Key] extends Omitted ? never : Key]: AfterJson<T[Key]>
              }

/** The envelope is that of Java's client. Throws SEATA_INPUT_INVALID. */
export function encodeInput(action: string, input: unknown, xid: string | undefined, traceparent = ''): string {
  const envelope = { actionContext: { actionName: action, input }, ...(traceparent && { traceparent }) }
  return encode(`the input of ${action}`, envelope, xid)
}

/** Throws SEATA_INPUT_INVALID unless the value is JSON of limited size. */
export function encode(what: string, value: object, xid: string | undefined): string {
  const invalid = (reason: string, cause?: unknown) =>
    new SeataError('SEATA_INPUT_INVALID', `${what} ${reason}`, { xid, cause })
  let text: string
  try {
    text = JSON.stringify(value, refuseLosses)
  } catch (cause) {
    throw invalid(`cannot be written as JSON: ${(cause as Error)?.message}`, cause)
  }
  const bytes = Buffer.byteLength(text)
  if (bytes > MAX_DATA_BYTES)
    throw invalid(`takes ${bytes} bytes with its envelope, and the limit is ${MAX_DATA_BYTES}`)
  return text
}

/**
 * What the coordinator knows of phase one, beside the input. Java's server may lose an update, so only `true` proves
 * something.
 */
export interface Progress {
  /** The row of the fence is committed. Undefined if phase one would not report that, as in the branches of 0.3.0. */
  readonly fenced?: boolean | undefined
  /** Phase one has succeeded, or the transaction commits only if it does. So a commit must find the row as Tried. */
  readonly required?: boolean | undefined
  /** Phase one has external effects, and does not wait for a report before them. So a missing row may be a lost one. */
  readonly mayHaveRun?: true | undefined
  /** The caller of phase one got an error. */
  readonly failed?: boolean | undefined
  /** Whether a rollback may take the branch out of the reverse order. */
  readonly role?: BranchRole | undefined
  /** See `hasUnseenCommit` in branch-roles.ts. */
  readonly unseenCommit?: true | undefined
}

/**
 * Adds the progress to the application data. Undefined if the result would exceed MAX_DATA_BYTES.
 * @param encoded a result of `encodeInput`
 */
export function withProgress(encoded: string, progress: Progress): string | undefined {
  // The coordinator reads `unseenCommit` only as the first field.
  const text = JSON.stringify({ unseenCommit: undefined, ...JSON.parse(encoded), ...progress })
  return Buffer.byteLength(text) <= MAX_DATA_BYTES ? text : undefined
}

export function progressOf(applicationData: string): Progress {
  return fieldsOf(applicationData)
}

/** Throws if the text is not from `encodeInput`. */
export function decodeInput(applicationData: string): unknown {
  return JSON.parse(applicationData).actionContext.input
}

/**
 * JSON would turn these into null or {} without an error, and phase two would undo something else than phase one did.
 */
function refuseLosses(key: string, value: unknown): unknown {
  if (typeof value === 'number' && !Number.isFinite(value)) throw new TypeError(`${key} is ${value}`)
  if (value instanceof Map || value instanceof Set) throw new TypeError(`${key} is a ${value.constructor.name}`)
  return value
}
