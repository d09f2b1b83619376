// A program that calls at a steady rate, and what has become of its calls. Each call is a transaction with one TCC
// branch in the middle of its work, or a saga. Every third one is rolled back on purpose.
// The program prints `call NUMBER FIELD VALUE` for each step.
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { ClientOptions } from '../../plugin/client/common/options.ts'
import { SPARE_LIMITS } from '../../tc-core/core/step/spare-xids.ts'
import { eventually } from '../support/eventually.ts'
import type { Host, Program } from './hosts.ts'

export const CALLS_PER_SECOND = 4
const WORK_MS = 1_000
/** The longest with which a begin gets a spare XID. */
const TIMEOUT_MS: number = SPARE_LIMITS.timeout
/** Java makes five attempts of 30 s each. */
export const RECOVERY_MS = 240_000

export interface Call {
  readonly n: number
  /** By the caller's clock (Unix ms). */
  readonly startedAt: number
  xid?: string
  /** Set once the branch is registered. */
  asked?: string
  /** `ok` if the caller was told that its decision holds, otherwise the error. */
  result?: string
  /** What phase two has done with the branch, or what the row of a saga shows now. */
  carriedOut: Set<string>
}

export const hasFailed = ({ result }: Call): boolean => result !== 'ok'
export const isCarriedOut = ({ asked, carriedOut }: Call): boolean => carriedOut.size === 1 && carriedOut.has(asked!)

export class Caller {
  readonly name: string
  readonly calls: Call[] = []
  readonly #program: Program

  static ofNode(name: string, host: Host, options: Partial<ClientOptions>): Caller {
    return new Caller(name, host, [
      process.execPath,
      join(import.meta.dirname, 'node-caller.ts'),
      JSON.stringify(options)
    ])
  }

  constructor(name: string, host: Host, command: readonly string[], timeoutMs = TIMEOUT_MS) {
    this.name = name
    const settings = [1_000 / CALLS_PER_SECOND, WORK_MS, timeoutMs].map(String)
    // The callers share the cores with the servers, which would have their own machines.
    this.#program = host.start(['nice', '-n', '5', ...command, name.replace(/\W+/g, '-'), ...settings])
    createInterface(this.#program.child.stdout).on('line', (line) => {
      const [, number, field, value = ''] = /^call (\d+) (\w+) ?(.*)/.exec(line) ?? []
      const n = Number(number)
      // A timeout must not hide a rollback that was dropped.
      const lateness = () => (Date.now() - this.calls[n]!.startedAt < timeoutMs ? '' : ' after the timeout')
      if (field === 'started') this.calls[n] = { n, startedAt: Number(value), carriedOut: new Set() }
      else if (field === 'carriedOut') this.calls[n]!.carriedOut.add(value + lateness())
      else if (field === 'row') this.calls[n]!.carriedOut = new Set([value])
      else if (field) Object.assign(this.calls[n]!, { [field]: value })
    })
  }

  /** Resolves when the calls of this many seconds in a row have succeeded, counted from now. */
  async works(seconds: number): Promise<void> {
    const from = this.calls.length
    const results = () =>
      this.calls
        .slice(from)
        .map((call) => (hasFailed(call) ? '-' : '+'))
        .join('')
    await eventually(() => results().includes('+'.repeat(seconds * CALLS_PER_SECOND)), 'it', RECOVERY_MS).catch(() => {
      throw new Error(`${this.name} does not recover: ${this.#program.output.slice(-2_000)}`)
    })
  }

  /** Returns a function that gives the calls which were under way between now and then. */
  watch(): () => Call[] {
    const from = Math.max(0, this.calls.findLastIndex(({ result }) => result !== undefined) - CALLS_PER_SECOND)
    return () => this.calls.slice(from)
  }
}
