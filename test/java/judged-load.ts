// A load at a server or a gateway, with what the judge finds, and how long nothing succeeded. Java servers have bugs of their own, so findings at the
// server and through the gateway are compared.
import type { ExecutionContext } from 'ava'
import { Judge } from '../e2e/judge.ts'
import { Load } from '../e2e/load.ts'
import { eventually } from '../support/eventually.ts'

const CALLERS = 16
const LOOK_MS = 10
/**
 * A transaction that holds a row and is then refused a branch with the same row loses it at a Java server. This happens once or twice in a thousand
 * transactions, and much more often if a gateway mixes up servers.
 */
const LOST_ROW = /was granted to \S+ while \S+ had it/
const MAX_LOST_ROWS = 5

export class JudgedLoad {
  readonly judge = new Judge()
  readonly load: Load
  readonly #running: Promise<void>
  readonly #watch: NodeJS.Timeout
  #done = 0
  #doneAt = performance.now()
  /** The longest time without a completed transaction (ms). */
  longest = 0

  constructor(t: ExecutionContext, port: number) {
    this.load = new Load(port, this.judge, 1)
    this.#running = this.load.run(CALLERS)
    this.#watch = setInterval(() => this.#look(), LOOK_MS)
    t.teardown(() => {
      clearInterval(this.#watch)
      this.load.kill()
    })
  }

  #look(): void {
    const now = performance.now()
    this.longest = Math.max(this.longest, now - this.#doneAt)
    if (this.load.done === this.#done) return
    this.#done = this.load.done
    this.#doneAt = now
  }

  /** Resolves after this many further transactions. */
  async more(transactions: number): Promise<void> {
    const goal = this.load.done + transactions
    await eventually(() => this.load.done >= goal, `${transactions} transactions`, 120_000)
  }

  /** Transactions with a branch that has not been called. */
  get open(): string[] {
    const all = [...this.judge.transactions.values()]
    const isOpen = (calls: readonly unknown[]) => calls.length === 0
    return all.filter(({ branches }) => [...branches.values()].some(({ calls }) => isOpen(calls))).map(({ xid }) => xid)
  }

  /**
   * Ends the load, and returns what the judge finds when all branches have been called.
   * @param except XIDs that are not judged
   */
  async end(except: ReadonlySet<string> = new Set()): Promise<string[]> {
    clearInterval(this.#watch)
    this.load.stop()
    await this.#running
    // What is still open then is a finding.
    await eventually(() => this.open.every((xid) => except.has(xid)), 'the end').catch(() => {})
    const found = this.judge.verdict().filter((text) => ![...except].some((xid) => text.includes(xid)))
    await this.load.close()
    const lostRows = found.filter((finding) => LOST_ROW.test(finding)).length
    const isKnown = (finding: string) => lostRows <= MAX_LOST_ROWS && LOST_ROW.test(finding)
    return found.filter((finding) => !isKnown(finding) && !this.#isUnknown(finding))
  }

  /** A commit that is repeated after a failure is answered with Finished. If there were no branches, nobody has seen how the transaction ended. */
  #isUnknown(finding: string): boolean {
    const [, xid = ''] = /^(\S+) is said to be Finished/.exec(finding) ?? []
    return this.judge.transactions.get(xid)?.branches.size === 0
  }
}

/** A finding without its numbers. */
const kindOf = (finding: string) => finding.replaceAll(/\d[\d.:]*/g, 'N')

/** Asserts that the judge finds nothing through the gateway that it does not find at the server. */
export async function compare(
  t: ExecutionContext,
  server: number,
  gateway: number,
  transactions: number
): Promise<void> {
  const findings = async (where: string, port: number) => {
    const judged = new JudgedLoad(t, port)
    await judged.more(transactions)
    const found = await judged.end()
    t.is(judged.load.lost, 0, `requests that failed ${where}`)
    const { judge } = judged
    t.log(`${where}: ${judge.transactions.size} transactions, ${judge.conflicts} conflicts, ${found.length} findings`)
    return found
  }
  const direct = new Set((await findings('at the server', server)).map(kindOf))
  const through = await findings('through the gateway', gateway)
  t.deepEqual(
    through.filter((finding) => !direct.has(kindOf(finding))),
    []
  )
}
