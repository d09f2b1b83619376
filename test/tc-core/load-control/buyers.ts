// Twelve callers that buy one row over simulated connections. As in a database, one at a time asks for the global lock.
import { exceptionOrdinal } from '../../../tc-core/wire/messages/codes.ts'
import type { Client, World } from '../../gateway/java/world.ts'

export const BEGIN = { type: 1, timeout: 60_000, transactionName: 'buy' }
const BRANCH = { type: 11, branchType: 0, resourceId: 'db', lockKey: 'stock:7', applicationData: '' }

export class Buyers {
  commits = 0
  conflicts = 0
  readonly #world: World
  readonly #workMs: number
  readonly #failures: string[] = []
  readonly #running: Promise<void>[]
  #row = Promise.resolve()
  #isOver = false

  /** With two clients, the branch of each transaction takes another way than its begin. */
  constructor(world: World, clients: readonly Client[], workMs = 10) {
    this.#workMs = workMs
    this.#world = world
    this.#running = Array.from({ length: 12 }, (_, n) =>
      this.#buy(clients[n % clients.length]!, clients[(n + 1) % clients.length]!)
    )
    for (const caller of this.#running) caller.catch(() => {})
  }

  /** Resolves with the messages of failed begins. */
  async end(): Promise<string[]> {
    this.#isOver = true
    await this.#world.settle(Promise.all(this.#running))
    return this.#failures
  }

  async #buy(tm: Client, rm: Client): Promise<void> {
    while (!this.#isOver) {
      const { xid, resultCode, msg } = await tm.request(BEGIN)
      if (resultCode !== 1) return void this.#failures.push(msg)
      await (this.#row = this.#row.then(() => this.#lock(rm, xid)))
      await tm.machine.sleep(this.#workMs)
      await tm.request({ type: 7, xid, extraData: '' })
      this.commits++
    }
  }

  async #lock(rm: Client, xid: string): Promise<void> {
    while ((await rm.request({ ...BRANCH, xid })).resultCode !== 1) {
      this.conflicts++
      await rm.machine.sleep(40)
    }
  }
}

/** A stand-in for a Java server that guards one row. */
export function javaWithRow(world: World) {
  const java = world.java()
  const conflict = {
    type: 12,
    resultCode: 0,
    msg: 'held',
    transactionExceptionCode: exceptionOrdinal('LockKeyConflict', 0)
  }
  let isHeld = false
  java.on.set(11, (message, id, from) => {
    from.answer(id, isHeld ? conflict : java.resultOf(message, from))
    isHeld = true
  })
  java.on.set(7, (message, id, from) => {
    isHeld = false
    from.answer(id, java.resultOf(message, from))
  })
  return java
}
