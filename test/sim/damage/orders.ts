// Transactions in every state, and the check that the servers still say of each what its client was told.
import { BranchStatus, BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { Breach } from '../../tc-core/core/judge.ts'
import type { Random } from '../../tc-core/core/random.ts'
import { Connection, type Message } from '../client.ts'
import type { Deployment } from './deployment.ts'

export interface Order {
  readonly xid: string
  readonly row: string
  /** Its service fails, so it stays in phase two. */
  readonly isStuck: boolean
  decision: 'commit' | 'rollback' | null
}

export class Orders {
  readonly all: Order[] = []
  readonly #connection: Connection
  readonly #random: Random

  constructor({ outside, addresses }: Deployment, random: Random) {
    this.#random = random
    this.#connection = new Connection(outside, {
      applicationId: 'shop',
      resources: ['db'],
      gateways: addresses,
      unanswered() {},
      called: ({ type, xid }, answer) => {
        const order = this.all.find((one) => one.xid === xid)
        if (order && order.decision !== (type === 3 ? 'commit' : 'rollback')) throw new Breach(`${xid} is reversed`)
        const done = type === 3 ? BranchStatus.PhaseTwo_Committed : BranchStatus.PhaseTwo_Rollbacked
        answer(done + Number(order?.isStuck ?? false))
      }
    })
  }

  /** Null: it has failed. */
  #ask(message: Message): Promise<Message | null> {
    return new Promise((resolve) =>
      this.#connection.request(message, (it) => resolve(it?.resultCode === 1 ? it : null))
    )
  }

  async #insist(message: Message): Promise<Message> {
    // The connection may have led to a server that is gone.
    const answer = (await this.#ask(message)) ?? (await this.#ask(message))
    if (!answer) throw new Breach(`healthy servers refuse ${JSON.stringify(message)}`)
    return answer
  }

  /** Begins so many, and decides some earlier ones. */
  async add(count: number): Promise<void> {
    const random = this.#random
    for (let n = 0; n < count; n++) {
      const { xid } = await this.#insist({ type: 1, timeout: 3_600_000, transactionName: 'order' })
      const row = `t${random.below(4)}:${random.below(1e9)}`
      await this.#insist({ type: 11, xid, ...lockOf(row) })
      this.all.push({ xid, row, isStuck: random.next() < 0.2, decision: null })
      const order = random.pick(this.all)
      if (order.decision) continue
      order.decision = random.next() < 0.7 ? 'commit' : 'rollback'
      await this.#insist({ type: order.decision === 'commit' ? 7 : 9, xid: order.xid, extraData: '' })
    }
  }

  /** Rejects if an answer is wrong, or if there is none although there must be. */
  async check(mustAnswer: boolean): Promise<void> {
    const ask = (message: Message) => (mustAnswer ? this.#insist(message) : this.#ask(message))
    const checkOne = async ({ xid, row, decision, isStuck }: Order) => {
      const status = (await ask({ type: 15, xid, extraData: '' }))?.globalStatus
      const name = Object.entries(GlobalStatus).find(([, code]) => code === status)?.[0]
      const right = new RegExp(`${decision ?? 'Begin'}${decision && !isStuck ? '|Finished' : ''}`, 'i')
      if (name && !right.test(name)) throw new Breach(`another state is served: ${xid} is ${name}, not ${right}`)
      if (!decision && (await ask({ type: 21, xid: '', ...lockOf(row) }))?.lockable)
        throw new Breach(`another state is served: the row ${row} of ${xid} is free`)
    }
    // Only a few requests can wait for the client to reconnect, and those of an earlier check may still be among them.
    if (mustAnswer) await checkOne(this.all[0]!)
    await Promise.all(this.all.map(checkOne))
  }
}

const lockOf = (lockKey: string) => ({ branchType: BranchType.AT, resourceId: 'db', lockKey, applicationData: '' })
