// A fake etcd member for tests without a real etcd: a map behind gRPC. Tests can hold, fail or lose each call.

import { Server, ServerCredentials, type ServerUnaryCall, type sendUnaryData, status } from '@grpc/grpc-js'
import protobuf from 'protobufjs/minimal.js'
import type { Storage } from '../../../../tc-core/storage/common/port.ts'
import { openEtcd } from '../../../../tc-core/storage/etcd/etcd.ts'
import { firstKeyIn } from '../../../../tc-core/storage/memory.ts'
import type { TestContext } from '../../../support/context.ts'
import { eventually } from '../../../support/eventually.ts'

const { Reader, Writer } = protobuf

export interface Call {
  readonly server: StandIn
  readonly method: 'Range' | 'Put' | 'Txn' | 'Authenticate' | 'Status'
  /** All keys that the request names. */
  readonly keys: readonly string[]
  readonly token: string | undefined
}

/**
 * What happens to a call. Null: it passes. A code or `silent`: it fails before it is executed. `lost`: it fails afterwards. `garbage`: the answer is
 * invalid.
 */
export type Fate = null | { code: number; text?: string } | 'silent' | 'lost' | 'garbage'

/** The state that the members of a cluster share. */
export class StandInData {
  readonly values = new Map<string, Buffer>()
  /** All calls except Status, in order of arrival. */
  readonly calls: Call[] = []
  fate: (call: Call) => Fate | Promise<Fate> = () => null
  /** The disk is full. Like etcd up to 3.5.32, it checks this only for puts outside of inner transactions. */
  isFull = false
  /** Null: the leader is none of the fakes. */
  leader: StandIn | null = null
}

type Unary = ServerUnaryCall<Buffer, Buffer>
type Answer = sendUnaryData<Buffer>
type Fields = Map<number, (number | Buffer)[]>

function fieldsOf(bytes: Uint8Array): Fields {
  const fields: Fields = new Map()
  const r = Reader.create(bytes)
  while (r.pos < r.len) {
    const tag = r.uint32()
    const list = fields.get(tag >>> 3) ?? []
    fields.set(tag >>> 3, list)
    list.push((tag & 7) === 2 ? Buffer.from(r.bytes()) : r.uint32())
  }
  return fields
}

const bytesIn = (fields: Fields, field: number) => (fields.get(field) ?? []) as Buffer[]
const textIn = (fields: Fields, field: number) => bytesIn(fields, field)[0]?.toString() ?? ''
const wrapped = (field: number, bytes: Uint8Array) =>
  Writer.create()
    .uint32((field << 3) | 2)
    .bytes(bytes)
    .finish()
const NOTHING = Buffer.alloc(0)
const OP_TXN = 4

/** The keys of an operation. For an inner transaction, the keys of its operations. */
function keysIn(op: Fields): string[] {
  const [kind, [body]] = [...op][0]! as [number, [Buffer]]
  const fields = fieldsOf(body)
  return kind === OP_TXN ? bytesIn(fields, 2).map(fieldsOf).flatMap(keysIn) : [textIn(fields, 1)]
}

/** Whether one of the branches of a transaction contains a put. */
const hasPut = (fields: Fields) => [2, 3].some((branch) => bytesIn(fields, branch).some((op) => fieldsOf(op).has(2)))

export class StandIn {
  readonly #data: StandInData
  readonly #server = new Server({ 'grpc.max_receive_message_length': -1 })
  port = 0
  /** Id of its cluster. */
  cluster = 1
  /** The member that this one takes for the leader, if it differs from the others. */
  believes: StandIn | null = null

  private constructor(data: StandInData) {
    this.#data = data
  }

  /** Started now, and stopped at the end of the test. */
  static async start(
    t: TestContext,
    data = new StandInData(),
    credentials = ServerCredentials.createInsecure()
  ): Promise<StandIn> {
    const standIn = new StandIn(data)
    const services = { KV: ['Range', 'Put', 'Txn'], Auth: ['Authenticate'], Maintenance: ['Status'] } as const
    for (const [service, methods] of Object.entries(services)) {
      for (const method of methods) standIn.#serve(service, method)
    }
    standIn.port = await new Promise((resolve, reject) =>
      standIn.#server.bindAsync('127.0.0.1:0', credentials, (error, port) => (error ? reject(error) : resolve(port)))
    )
    t.teardown(() => standIn.stop())
    return standIn
  }

  /** Refuses connections from now on. */
  stop(): void {
    this.#server.forceShutdown()
  }

  get address(): string {
    return `127.0.0.1:${this.port}`
  }

  #serve(service: string, method: Call['method']): void {
    const same = (bytes: Buffer) => bytes
    const path = `/etcdserverpb.${service}/${method}`
    this.#server.register(
      path,
      (call: Unary, answer: Answer) => void this.#answer(method, call, answer),
      same,
      same,
      'unary'
    )
  }

  async #answer(method: Call['method'], grpc: Unary, answer: Answer) {
    const fields = fieldsOf(grpc.request)
    const operations = method === 'Txn' ? bytesIn(fields, 2).map(fieldsOf) : []
    const keys = method === 'Txn' ? operations.flatMap(keysIn) : [textIn(fields, 1)]
    const call = { server: this, method, keys, token: grpc.metadata.get('token')[0]?.toString() }
    if (method !== 'Status') this.#data.calls.push(call)
    const fate = await this.#data.fate(call)
    if (fate === 'silent') return
    if (fate === 'garbage') return answer(null, Buffer.from([0x12, 0xff]))
    if (fate && fate !== 'lost') return answer({ code: fate.code, details: fate.text ?? 'injected' })
    if (this.#data.isFull && method === 'Txn' && hasPut(fields))
      return answer({ code: status.RESOURCE_EXHAUSTED, details: 'etcdserver: mvcc: database space exceeded' })
    const result = this.#perform(method, fields, operations)
    if (fate === 'lost') return answer({ code: status.UNAVAILABLE, details: 'the answer is lost' })
    answer(null, Buffer.from(result))
  }

  #header(): Uint8Array {
    return wrapped(1, Writer.create().uint32(8).uint32(this.cluster).uint32(16).uint32(this.port).finish())
  }

  /** The member's id and its leader's id. The ids are the ports. */
  #status(): Uint8Array {
    const leader = (this.believes ?? this.#data.leader)?.port ?? 7
    return Buffer.concat([this.#header(), Writer.create().uint32(32).uint32(leader).finish()])
  }

  #perform(method: Call['method'], fields: Fields, operations: readonly Fields[]): Uint8Array {
    if (method === 'Status') return this.#status()
    if (method === 'Authenticate') return wrapped(2, Buffer.from(`${textIn(fields, 1)}/${textIn(fields, 2)}`))
    if (method === 'Range') return Buffer.concat([this.#header(), this.#range(fields)])
    if (method === 'Put') return this.#put(fields)
    return this.#transaction(fields, operations)
  }

  /** The conditions that are ever sent: the key does not exist, or its value is greater (1) or less (2) than some bytes. */
  #holds(compare: Fields): boolean {
    const value = this.#data.values.get(textIn(compare, 3))
    const [other] = bytesIn(compare, 7)
    if (!other) return value === undefined
    return value !== undefined && Buffer.compare(value, other) === (Number(compare.get(1)?.[0]) === 1 ? 1 : -1)
  }

  #transaction(fields: Fields, operations: readonly Fields[]): Uint8Array {
    const held = bytesIn(fields, 1).every((compare) => this.#holds(fieldsOf(compare)))
    const answers = held ? operations.map((op) => wrapped(3, this.#operation(op))) : []
    return Buffer.concat([Writer.create().uint32(16).bool(held).finish(), ...answers])
  }

  #operation(op: Fields): Uint8Array {
    const [kind, [body]] = [...op][0]! as [number, [Buffer]]
    const fields = fieldsOf(body)
    if (kind === 1) return wrapped(1, this.#range(fields))
    if (kind === 2) return wrapped(2, this.#put(fields))
    if (kind === OP_TXN) return wrapped(OP_TXN, this.#transaction(fields, bytesIn(fields, 2).map(fieldsOf)))
    this.#data.values.delete(textIn(fields, 1))
    return wrapped(3, NOTHING)
  }

  #range(fields: Fields): Uint8Array {
    if (bytesIn(fields, 2).length > 0) {
      const key = firstKeyIn(this.#data.values.keys(), textIn(fields, 1), textIn(fields, 2))
      return key ? wrapped(2, wrapped(1, Buffer.from(key))) : NOTHING
    }
    const value = this.#data.values.get(textIn(fields, 1))
    return value ? wrapped(2, Buffer.concat([wrapped(1, bytesIn(fields, 1)[0]!), wrapped(5, value)])) : NOTHING
  }

  #put(fields: Fields): Uint8Array {
    this.#data.values.set(textIn(fields, 1), bytesIn(fields, 2)[0] ?? NOTHING)
    return NOTHING
  }
}

/** The fakes of one cluster, and its URL. */
export async function cluster(t: TestContext, size: number, login = '') {
  const data = new StandInData()
  const members = await Promise.all(Array.from({ length: size }, () => StandIn.start(t, data)))
  const url = `etcd://${login}${members.map(({ address }) => address).join(',')}`
  return { data, members, url }
}

/** Closed at the end of the test. */
export async function open(t: TestContext, url: string): Promise<Storage> {
  const storage = await openEtcd(url)
  t.teardown(() => storage.close())
  return storage
}

/** Holds calls until they are released. */
export function holding(data: StandInData, held: (call: Call) => boolean = () => true) {
  const waiting: (() => void)[] = []
  data.fate = (call) =>
    call.method === 'Status' || !held(call) ? null : new Promise((resolve) => waiting.push(() => resolve(null)))
  return {
    letGo: () => waiting.splice(0).forEach((go) => void go()),
    /** Lets everything pass from now on. */
    end() {
      data.fate = () => null
      this.letGo()
    }
  }
}

/** Resolves when this many calls have reached the members. */
export const reached = (data: StandInData, count: number) => eventually(() => data.calls.length >= count)
