// `fastify-seata/testing`: the real coordinator in memory, and ways to make a test's real clients fail.
import '../../tc-core/base/refuse-old-node.ts'

import { withDeadline } from '../../tc-core/base/timing.ts'
import { invalidOption } from '../client/common/errors.ts'
import { checkKeys, checkPositive } from '../client/common/options.ts'
import { ON_OPEN } from '../client/instance/client.ts'
import { Databases } from './databases.ts'
import { Operator } from './operator.ts'
import { useRealTimers } from './real-timers.ts'
import { LOSSES, Services } from './services.ts'

export interface TestCoordinatorOptions {
  /** Whether each handler that production may repeat runs twice. Default: true. */
  readonly repeat?: boolean | undefined
}

export interface TestCoordinator extends AsyncDisposable {
  /** Spread these into the options of each client. They also have a hidden member, by which the kit finds the client. */
  readonly options: { readonly servers: string[] }
  /**
   * Resolves when no transaction is open and no message is due. It skips the pauses between retries. After `timeout`
   * ms, by default 4,000, it rejects with a list of what is left.
   */
  settled(options?: { readonly timeout?: number | undefined }): Promise<void>
  /** The next commit of any client, or its answer, is lost, and so are all its retries. */
  loseNext(what: 'commit' | 'commitAnswer'): void
  /** Lets the timeout of an undecided transaction pass, or without an XID, of all of them. Rejects if there is none. */
  timeOut(xid?: string): Promise<void>
  /** The next client of this application that gets a call of phase two dies before it handles that call. */
  crashBeforePhaseTwo(applicationId: string): void
  /**
   * Lets `ms` pass for the committed messages. It waits for the running ones, and then goes from one due time to the
   * next, so the timers that these messages set fire too.
   */
  advance(ms: number): Promise<void>
  /** Closes all clients, finishes their prepared branches, and deletes their messages and idempotency keys. */
  close(): Promise<void>
}

/** Below the default timeouts of Jest and Vitest, so that a test shows what is left. */
const SETTLE_MS = 4_000
const POLL_MS = 20
/** The limit for one question to the coordinator or a database, and for the messages of one due time. */
const STALL_MS = 60_000

export async function testCoordinator(options: TestCoordinatorOptions = {}): Promise<TestCoordinator> {
  checkKeys('the options of testCoordinator', options, ['repeat'])
  const { repeat = true } = options
  if (typeof repeat !== 'boolean') throw invalidOption('repeat', 'true or false')
  const clock = useRealTimers()
  const operator = await Operator.start().catch((error) => {
    clock.release()
    throw error
  })
  const services = new Services(repeat, clock.refuseFrozen)
  const databases = new Databases(services)
  let closing: Promise<void> | undefined

  /** Rejects after STALL_MS, so that no test hangs. A handler may never end, and fake timers may stop a library. */
  function limited<T>(work: Promise<T>): Promise<T> {
    return withDeadline(clock, STALL_MS, work, () => {
      throw new Error(`the test kit has waited ${STALL_MS} ms for a message, a database or its coordinator`)
    })
  }

  async function settled({ timeout = SETTLE_MS }: { readonly timeout?: number | undefined } = {}): Promise<void> {
    const end = clock.steady() + checkPositive('timeout', timeout)
    await clock.refuseFrozen()
    for (;;) {
      // A transaction can store a message, and a message can begin a transaction, while the other is looked at.
      const before = services.events
      const left = [...(await limited(operator.hurryOpen())), ...(await limited(databases.hurryMessages()))]
      if (left.length === 0 && services.events === before) return
      if (clock.steady() >= end && left.length > 0)
        throw new Error([`after ${timeout} ms, this is not settled:`, ...left].join('\n- '))
      await clock.sleep(POLL_MS)
    }
  }

  /** Resolves when the commits under way have stored their messages, and each due message has had an attempt. */
  async function sendDue(): Promise<void> {
    for (let before: number | undefined; before !== services.events && !closing;) {
      before = services.events
      await Promise.all(services.clients.map((client) => client.catchUp()))
      await databases.sendDue()
    }
  }

  async function advance(ms: number): Promise<void> {
    if (!Number.isSafeInteger(ms) || ms < 0) throw invalidOption('the time', 'a whole number of milliseconds')
    await clock.refuseFrozen()
    let since = await limited(databases.now())
    await limited(sendDue())
    for (let left = ms; left > 0;) {
      const step = Math.min(left, await limited(databases.untilNext(since)))
      since = await limited(databases.shift(since, step))
      left -= step
      // The outbox adds one ms to each delay, which `untilNext` has left out. Let that pass in real time.
      await clock.sleep(2)
      await limited(sendDue())
    }
  }

  async function stop(): Promise<void> {
    await Promise.all(services.clients.map((client) => client.abort()))
    try {
      await limited(databases.cleanUp(operator.address, (xid) => operator.isCommitted(xid)))
    } finally {
      await limited(operator.close()).finally(clock.release)
    }
  }

  async function close(): Promise<void> {
    // If `close` refused all fake timers, it would leave the servers open. So it refuses only if `nextTick` stands
    // still, because the servers cannot be closed then anyway.
    if (!closing) await clock.refuseFrozen(['nextTick'])
    await (closing ??= stop())
  }

  return {
    options: { servers: [operator.address], ...{ [ON_OPEN]: services.add } },
    settled,
    loseNext(what) {
      if (!LOSSES.includes(what)) throw invalidOption('the loss', LOSSES.join(' or '))
      services.losses.push(what)
    },
    async timeOut(xid) {
      await clock.refuseFrozen()
      const undecided = (await limited(operator.undecided())).filter((one) => xid === undefined || one === xid)
      if (undecided.length === 0) throw new Error(xid ? `${xid} is not undecided` : 'no transaction is undecided')
      for (const one of undecided)
        if (!services.clients.some(({ transactions }) => transactions.timeOut(one))) await operator.rollBack(one)
    },
    crashBeforePhaseTwo(applicationId) {
      if (!services.clients.some((client) => client.applicationId === applicationId))
        throw invalidOption('applicationId', 'that of a client with the options of this coordinator')
      services.doomed.add(applicationId)
    },
    advance,
    close,
    [Symbol.asyncDispose]: close
  }
}
