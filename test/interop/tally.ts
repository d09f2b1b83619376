// Prints and counts the results of all checks.
import { InteropError } from './processes.ts'

/** The last line of a program that ran to its end. */
export const SUMMARY = /^\d+ passed, \d+ failed$/

export class Tally {
  passed = 0
  failed = 0
  skipped = 0

  line(text: string): void {
    if (SUMMARY.test(text)) return
    if (text.startsWith('ok ')) this.passed++
    else if (text.startsWith('FAILED ')) this.failed++
    console.log(text)
  }

  skip(what: string, reason: string): void {
    this.skipped++
    console.log(`${what} (skipped: ${reason})`)
  }

  check(holds: boolean, what: string): void {
    this.line(`${holds ? 'ok' : 'FAILED'} ${what}`)
  }

  fail(what: string, reason: unknown): void {
    const text = reason instanceof InteropError ? reason.message : reason instanceof Error ? reason.stack : reason
    this.line(`FAILED ${what}: ${text}`)
  }
}
