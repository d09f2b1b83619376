// Reads from the body of a request what its span shows. Only traced requests pay for it.

import { Reader } from '../../tc-core/base/bytes.ts'
import { str16 } from '../../tc-core/base/fields.ts'
import { reasonIn } from '../../tc-core/operator/rollback-causes.ts'
import { Attribute } from '../../tc-core/telemetry/span-names.ts'
import { type LabelTexts, parseLabels } from '../../tc-core/wire/labels.ts'
import {
  BranchRegister,
  GlobalBegin,
  GlobalCommit,
  GlobalLockQuery,
  GlobalRollback,
  isBadBody,
  readBody
} from '../../tc-core/wire/messages/index.ts'
import { shownResource } from '../../tc-core/wire/shown-resource.ts'
import { readTrailer } from '../../tc-core/wire/trailer.ts'
import { workIn } from '../../tc-core/wire/work-report.ts'
import type { Pending } from '../clients/pending.ts'

const reader = new Reader(Buffer.alloc(0))
const NOTHING = reader.bytes

/** The timeout of a begin (ms). */
export const timeoutOf = ({ bytes, start, end }: Pending): number =>
  start + 6 <= end ? bytes.readInt32BE(start + 2) : 0

/** The type of the branch in a BranchRegister. */
export function branchTypeOf({ type, bytes, start, end }: Pending): number | undefined {
  if (type !== BranchRegister.code || start + 4 > end) return undefined
  const at = start + 4 + bytes.readUInt16BE(start + 2)
  return at < end ? bytes[at] : undefined
}

/** By type of request: the attribute for its subject. */
export const SUBJECTS: Readonly<Record<number, string | undefined>> = {
  [GlobalBegin.code]: Attribute.Name,
  [BranchRegister.code]: Attribute.Resource,
  [GlobalLockQuery.code]: Attribute.Resource,
  [GlobalRollback.code]: Attribute.CauseReason
}

/**
 * What a request is about: the name of a begin, the resource of a branch or lock query, or the reason for a rollback.
 * Empty if there is none.
 */
export function subjectOf(pending: Pending): string {
  const { type } = pending
  if (!SUBJECTS[type]) return ''
  const text = textOf(pending)
  return type === GlobalBegin.code ? text : type === GlobalRollback.code ? reasonIn(text) : shownResource(text)
}

const isDecision = (type: number) => type === GlobalCommit.code || type === GlobalRollback.code

/** The report of a decision; empty if it has none. */
export const workOf = (pending: Pending): string => (isDecision(pending.type) ? workIn(textOf(pending)) : '')

/** The labels of a begin or a decision. */
export function labelsOf({ type, session, bytes, start, end, dialect }: Pending): LabelTexts | undefined {
  if (!session.isOwnClient || !(type === GlobalBegin.code || isDecision(type))) return undefined
  try {
    const body = new Reader(bytes, start, end)
    readBody(body, dialect)
    return parseLabels(readTrailer(body).labels ?? '')
  } catch (error) {
    if (isBadBody(error)) return undefined
    throw error
  }
}

/** The first text in the body other than the XID; empty if the body cannot be read. */
function textOf({ type, bytes, start, end, dialect }: Pending): string {
  try {
    reader.reset(bytes, start + 2, end)
    // The timeout, or the XID and the type of a branch.
    reader.skip(type === GlobalBegin.code ? 4 : reader.u16() + (isDecision(type) ? 0 : 1))
    return str16.read(reader, dialect)
  } catch (error) {
    if (isBadBody(error)) return ''
    throw error
  } finally {
    reader.reset(NOTHING, 0, 0)
  }
}
