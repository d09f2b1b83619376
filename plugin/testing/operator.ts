// The kit's coordinator, which it drives through the API for operators. That API is on no port.
import Fastify, { type FastifyInstance } from 'fastify'
import type { TransactionDetail, TransactionSummary } from '../../tc-core/operator/operator.ts'
import { GlobalStatus, isCommitDecided } from '../../tc-core/wire/messages/codes.ts'
import coordinator from '../index.ts'

const TRANSACTIONS = '/api/v1/transactions'

export class Operator {
  readonly address: string
  readonly #app: FastifyInstance

  static async start(): Promise<Operator> {
    const app = Fastify({ pluginTimeout: 0 })
    await app.register(coordinator, { host: '127.0.0.1', port: 0, kv: 'memory:', routes: 'api', open: 'api' }).ready()
    return new Operator(app)
  }

  constructor(app: FastifyInstance) {
    this.#app = app
    this.address = `127.0.0.1:${app.seata.address!.port}`
  }

  async undecided(): Promise<string[]> {
    return (await this.#open()).filter(({ stage }) => stage === 'open').map(({ xid }) => xid)
  }

  /** Retries the transactions that have failed, and describes all that are open. */
  async hurryOpen(): Promise<string[]> {
    const open = await this.#open()
    for (const { xid, stage, attempts } of open)
      if (attempts > 0 && (stage === 'committing' || stage === 'rolling-back')) await this.#act(xid, 'retry')
    return open.map(({ xid, name, stage, trouble }) => {
      const state = stage === 'open' ? 'undecided' : stage
      return `the transaction ${name} (${xid}) is ${state}${trouble && `: ${trouble}`}`
    })
  }

  rollBack(xid: string): Promise<unknown> {
    return this.#act(xid, 'rollback')
  }

  async isCommitted(xid: string): Promise<boolean> {
    const { status } = (await this.#app.inject(`${TRANSACTIONS}/${encodeURIComponent(xid)}`)).json<TransactionDetail>()
    return isCommitDecided(Reflect.get(GlobalStatus, status))
  }

  async close(): Promise<void> {
    await this.#app.close()
  }

  async #open(): Promise<TransactionSummary[]> {
    const answer = await this.#app.inject(TRANSACTIONS)
    if (answer.statusCode !== 200) throw new Error(`the coordinator lists no transactions: ${answer.body}`)
    return answer.json().items
  }

  /** The transaction may have gone on since it was listed, so a refusal is no error. */
  #act(xid: string, action: 'retry' | 'rollback'): Promise<unknown> {
    const payload = { action, reason: 'a test', confirm: xid }
    return this.#app.inject({ method: 'POST', url: `${TRANSACTIONS}/${encodeURIComponent(xid)}/act`, payload })
  }
}
