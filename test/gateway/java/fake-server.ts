// A fake Java server on the simulated network. It keeps the rules of real ones that matter to a gateway: who may send requests, and which connection
// is called in phase two.
import type { Runtime } from '../../../tc-core/base/runtime.ts'
import { BranchStatus } from '../../../tc-core/wire/messages/codes.ts'
import { type Message, Peer } from './peer.ts'

export const JAVA_PORT = 8091

/** A connection, with what was registered over it. */
export class Registered extends Peer {
  applicationId = ''
  group = ''
  readonly resources: string[] = []
}

export interface Branch {
  readonly xid: string
  readonly branchId: bigint
  readonly resourceId: string
  readonly applicationId: string
}

/** What a server does with a request instead of answering it. */
type Handler = (message: Message, id: number, from: Registered) => void

export class FakeServer {
  readonly host: string
  readonly connections: Registered[] = []
  /** All connections that were ever opened. */
  opened = 0
  registrations = 0
  /** How often the gateway asked whether the server leads. */
  queries = 0
  /** Requests other than registrations, in the order of their arrival. */
  readonly requests: (Message & { readonly application: string })[] = []
  readonly branches: Branch[] = []
  /** Handlers by the type of the request. */
  readonly on = new Map<number, Handler>()
  /** The reason for which it refuses a registration, or undefined. */
  refuses: (applicationId: string) => string | undefined = () => undefined
  version = '2.0.0'
  /** In Raft mode, whether it leads. */
  leads = true
  #last = 0
  readonly close: () => void

  /** Resolves with its port. */
  readonly listening: Promise<number>

  constructor(runtime: Runtime, host: string, port = JAVA_PORT) {
    this.host = host
    const server = runtime.server((stream) => this.#accept(new Registered(stream)))
    this.listening = server.listen(port, host).then((address) => address.port)
    this.close = () => server.close()
  }

  get address(): string {
    return `${this.host}:${JAVA_PORT}`
  }

  /** The open connections of an application. */
  of(applicationId: string): Registered[] {
    return this.connections.filter((one) => one.applicationId === applicationId)
  }

  /** The applications that are connected, except for the gateway itself. */
  get applications(): string[] {
    return this.connections.map((one) => one.applicationId).filter((name) => name !== 'fastify-seata-gateway')
  }

  /** How many requests of this type arrived. */
  count(type: number): number {
    return this.requests.filter((request) => request.type === type).length
  }

  #accept(from: Registered): void {
    this.opened++
    this.connections.push(from)
    from.stream.on('close', () => void this.connections.splice(this.connections.indexOf(from), 1))
    from.onRequest = (message, id) => this.#handle(message, id, from)
  }

  #handle(message: Message, id: number, from: Registered): void {
    const { type } = message
    const handler = this.on.get(type)
    if (type === 103) this.registrations++
    if (type === 103) return handler ? handler(message, id, from) : this.register(message, id, from)
    // A real server closes the connection, too.
    if (from.applicationId === '') return void from.stream.destroy()
    const isQuery = type === 15 && message.xid.startsWith('fastify-seata:')
    if (isQuery) this.queries++
    if (!isQuery) this.requests.push({ ...message, application: from.applicationId })
    if (!this.leads) {
      const msg = 'The current TC is not a leader node, interrupt processing !'
      return from.answer(id, { type: type + 1, resultCode: 0, msg, transactionExceptionCode: 19 })
    }
    if (handler && !isQuery) handler(message, id, from)
    else from.answer(id, this.resultOf(message, from))
  }

  register({ applicationId, transactionServiceGroup, resourceIds }: Message, id: number, from: Registered): void {
    const refused = this.refuses(applicationId)
    if (refused !== undefined) return from.answer(id, { type: 104, identified: false, version: refused })
    from.applicationId = applicationId
    from.group = transactionServiceGroup
    from.resources.push(...resourceIds.split(',').filter((resource: string) => resource !== ''))
    from.answer(id, { type: 104, identified: true, version: this.version })
  }

  resultOf({ type, xid, resourceId }: Message, { applicationId }: Registered): Message {
    const result = { type: type + 1, resultCode: 1 }
    if (type === 1) return { ...result, xid: `${this.address}:${++this.#last}` }
    if (type === 11) {
      const branchId = BigInt(++this.#last)
      this.branches.push({ xid, branchId, resourceId, applicationId })
      return { ...result, branchId }
    }
    if (type === 15) return { ...result, globalStatus: xid.startsWith(this.address) ? 1 : 15 }
    return { ...result, globalStatus: type === 7 ? 9 : 11, lockable: true }
  }

  /** The connection that is called in phase two: one of the application that serves the resource. */
  #serving({ applicationId, resourceId }: Branch): Registered | undefined {
    return this.of(applicationId).find(({ resources }) => resources.includes(resourceId))
  }

  /** Calls the RM of a branch. Resolves with its status; undefined if no RM is connected. */
  async end(branch: Branch, kind: 'commit' | 'rollback' = 'commit'): Promise<number | undefined> {
    const { xid, branchId, resourceId } = branch
    const type = kind === 'commit' ? 3 : 5
    const call = { type, xid, branchId, branchType: 1, resourceId, applicationData: 'data' }
    const answer = await this.#serving(branch)?.request(call)
    return answer?.branchStatus
  }
}

export const {
  PhaseTwo_Committed: COMMITTED,
  PhaseTwo_CommitFailed_Retryable: RETRY,
  PhaseTwo_RollbackFailed_Retryable: RETRY_ROLLBACK
} = BranchStatus
