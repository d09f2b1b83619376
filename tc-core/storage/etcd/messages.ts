// The part of etcd's v3 API that is used here: encodes the requests, and decodes the needed fields of the answers.
import protobuf from 'protobufjs/minimal.js'
import type { Expected } from '../common/port.ts'

const { Reader, Writer } = protobuf

/** The gRPC paths of the calls. */
export const RPC = {
  range: '/etcdserverpb.KV/Range',
  put: '/etcdserverpb.KV/Put',
  txn: '/etcdserverpb.KV/Txn',
  authenticate: '/etcdserverpb.Auth/Authenticate',
  status: '/etcdserverpb.Maintenance/Status',
  memberList: '/etcdserverpb.Cluster/MemberList'
} as const

export type Method = (typeof RPC)[keyof typeof RPC]

/** Protobuf tags: field number and wire type. */
const message = (field: number) => (field << 3) | 2
const number = (field: number) => field << 3

const KEY = message(1)
const Range = { end: message(2), limit: number(3), keysOnly: number(8) }
const Put = { value: message(2) }
const Compare = { result: number(1), target: number(2), key: message(3), createRevision: number(5), value: message(7) }
const Txn = { compare: message(1), success: message(2), failure: message(3) }
const Op = { range: message(1), put: message(2), deleteRange: message(3), txn: message(4) }
const Login = { name: message(1), password: message(2) }

const TxnAnswer = { succeeded: number(2), responses: message(3) }
const OpAnswer = { range: message(1), txn: message(4) }
const RangeAnswer = { kvs: message(2) }
const KeyValue = { value: message(5) }
const StatusAnswer = {
  header: message(1),
  size: number(3),
  leader: number(4),
  index: number(5),
  applied: number(7),
  errors: message(8),
  isLearner: number(10),
  quota: number(12)
}
const ListAnswer = { members: message(2) }
const Listed = { id: number(1), name: message(2), clientUrls: message(4), isLearner: number(5) }
const Header = { clusterId: number(1), memberId: number(2) }
const LoginAnswer = { token: message(2) }

/** Compare.target: the revision at which a key was created. It is 0 if the key does not exist. */
const TARGET_CREATE = 1
/** Compare.target: the value, byte by byte. Every comparison fails if the key does not exist. */
const TARGET_VALUE = 3
const Result = { greater: 1, less: 2 }

/** Without `serializable`, the member asks the leader first, so the read is linearizable. */
export function rangeRequest(key: string): Buffer {
  return bytesOf(Writer.create().uint32(KEY).string(key))
}

export function firstKeyRequest(first: string, last: string): Buffer {
  const w = Writer.create().uint32(KEY).string(first).uint32(Range.end).string(`${last}\0`)
  return bytesOf(w.uint32(Range.limit).int32(1).uint32(Range.keysOnly).bool(true))
}

export function putRequest(key: string, value: Uint8Array): Buffer {
  return bytesOf(putFields(Writer.create(), key, value))
}

/** Writes the value if the key does not exist, and `after` does. */
export function putIfAbsentRequest(key: string, value: Uint8Array, after?: Expected): Buffer {
  const w = Writer.create()
  if (after) comparePrefix(w, after)
  w.uint32(Txn.compare).fork()
  w.uint32(Compare.target).int32(TARGET_CREATE).uint32(Compare.key).string(key).uint32(Compare.createRevision).int32(0)
  w.ldelim()
  w.uint32(Txn.success).fork().uint32(Op.put).fork()
  return bytesOf(putFields(w, key, value).ldelim().ldelim())
}

/**
 * etcd cannot compare prefixes. But the longer values that begin with a prefix are those between it and the next prefix
 * in byte order.
 */
function comparePrefix(w: protobuf.Writer, { key, prefix }: Expected): void {
  const compare = (result: number, value: Buffer) => {
    w.uint32(Txn.compare).fork().uint32(Compare.result).int32(result).uint32(Compare.target).int32(TARGET_VALUE)
    w.uint32(Compare.key).string(key).uint32(Compare.value).bytes(value).ldelim()
  }
  compare(Result.greater, prefix)
  const last = prefix.findLastIndex((byte) => byte < 0xff)
  if (last >= 0) compare(Result.less, Buffer.from([...prefix.subarray(0, last), prefix[last]! + 1]))
}

/**
 * Wraps transactions in an outer one without a condition, so each inner transaction succeeds or fails independently.
 * The outer one has a `put` of `key` in its failure branch, which never runs: up to 3.5.32, etcd checks for free space
 * only if it finds a put outside of inner transactions.
 */
export function groupRequest(transactions: readonly Buffer[], key: string): Buffer {
  const w = Writer.create()
  for (const inner of transactions) w.uint32(Txn.success).fork().uint32(Op.txn).bytes(inner).ldelim()
  w.uint32(Txn.failure).fork().uint32(Op.put).fork().uint32(KEY).string(key).ldelim().ldelim()
  return bytesOf(w)
}

/** A transaction that only reads is one linearizable read for the member. */
export function rangesRequest(keys: readonly string[]): Buffer {
  return operations(Op.range, keys)
}

export function deletesRequest(keys: readonly string[]): Buffer {
  return operations(Op.deleteRange, keys)
}

export function authenticateRequest(name: string, password: string): Buffer {
  return bytesOf(Writer.create().uint32(Login.name).string(name).uint32(Login.password).string(password))
}

export const statusRequest = Buffer.alloc(0)

function putFields(w: protobuf.Writer, key: string, value: Uint8Array): protobuf.Writer {
  return w.uint32(KEY).string(key).uint32(Put.value).bytes(value)
}

/** A transaction with one operation per key. The key is the first field of both a range and a delete request. */
function operations(op: number, keys: readonly string[]): Buffer {
  const w = Writer.create()
  for (const key of keys) w.uint32(Txn.success).fork().uint32(op).fork().uint32(KEY).string(key).ldelim().ldelim()
  return bytesOf(w)
}

function bytesOf(w: protobuf.Writer): Buffer {
  const bytes = w.finish()
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/** Whether the condition of a transaction held. */
export function succeeded(answer: Uint8Array): boolean {
  let held = false
  eachField(answer, TxnAnswer.succeeded, (r) => (held = r.bool()))
  return held
}

/** Whether the condition of each inner transaction of `groupRequest` held, in order. */
export function groupSucceeded(answer: Buffer): boolean[] {
  const held: boolean[] = []
  eachField(answer, TxnAnswer.responses, (r) =>
    eachField(r.bytes(), OpAnswer.txn, (op) => void held.push(succeeded(op.bytes())))
  )
  return held
}

/** The value of the requested key. */
export function valueIn(answer: Uint8Array): Buffer | null {
  let value: Buffer | null = null
  eachField(answer, RangeAnswer.kvs, (r) => {
    // Protobuf omits an empty value.
    value = Buffer.alloc(0)
    eachField(r.bytes(), KeyValue.value, (kv) => (value = kv.bytes() as Buffer))
  })
  return value
}

/** The key for `firstKeyRequest`. */
export function keyIn(answer: Uint8Array): string | null {
  let key: string | null = null
  eachField(answer, RangeAnswer.kvs, (r) => eachField(r.bytes(), KEY, (kv) => (key = kv.string())))
  return key
}

/** The values for `rangesRequest`, in the order of its keys. */
export function valuesIn(answer: Buffer): (Buffer | null)[] {
  const values: (Buffer | null)[] = []
  eachField(answer, TxnAnswer.responses, (r) =>
    eachField(r.bytes(), OpAnswer.range, (op) => void values.push(valueIn(op.bytes())))
  )
  return values
}

export function tokenIn(answer: Buffer): string {
  let token = ''
  eachField(answer, LoginAnswer.token, (r) => (token = r.string()))
  return token
}

export interface MemberStatus {
  readonly cluster: string
  readonly member: string
  /** Empty if the member knows no leader. */
  readonly leader: string
  readonly isLearner: boolean
  /** The newest entry of the Raft log that the member knows to be committed, and the newest one that it has applied. */
  readonly index: number
  readonly applied: number
  /** The size of the member's database (bytes). Only version 3.6 reports the quota here. */
  readonly size: number
  readonly quota: number | null
  readonly errors: readonly string[]
}

/** The cluster and the member that have answered. Every answer begins with this header. */
export function headerIn(answer: Buffer): Pick<MemberStatus, 'cluster' | 'member'> {
  const [header = Buffer.alloc(0)] = fieldsOf(answer, StatusAnswer.header, (r) => r.bytes())
  const idAt = (field: number) => fieldsOf(header, field, (r) => String(r.uint64()))[0] ?? ''
  return { cluster: idAt(Header.clusterId), member: idAt(Header.memberId) }
}

/** Reads the answer to a status request. */
export function statusIn(answer: Buffer): MemberStatus {
  let leader = ''
  let isLearner = false
  // Omitted if there is no leader.
  eachField(answer, StatusAnswer.leader, (r) => (leader = String(r.uint64())))
  eachField(answer, StatusAnswer.isLearner, (r) => (isLearner = r.bool()))
  const [index = 0, applied = 0, size = 0, quota = null] = (['index', 'applied', 'size', 'quota'] as const).map(
    (name) => fieldsOf(answer, StatusAnswer[name], (r) => Number(r.int64())).find((value) => value > 0)
  )
  const errors = fieldsOf(answer, StatusAnswer.errors, (r) => r.string())
  return { ...headerIn(answer), leader, isLearner, index, applied, size, quota, errors }
}

export interface ListedMember {
  readonly id: string
  /** The name is empty, like the addresses, until the member has been started. */
  readonly name: string
  /** `host:port` for clients. */
  readonly addresses: readonly string[]
  readonly isLearner: boolean
}

/** Reads the answer to a request for the list of members. */
export function membersIn(answer: Buffer): ListedMember[] {
  return fieldsOf(answer, ListAnswer.members, (r) => r.bytes()).map((bytes) => ({
    id: fieldsOf(bytes, Listed.id, (r) => String(r.uint64()))[0] ?? '',
    name: fieldsOf(bytes, Listed.name, (r) => r.string())[0] ?? '',
    addresses: fieldsOf(bytes, Listed.clientUrls, (r) => r.string()).flatMap(
      (url) => /^https?:\/\/([^/]+)/.exec(url)?.[1] ?? []
    ),
    isLearner: fieldsOf(bytes, Listed.isLearner, (r) => r.bool())[0] ?? false
  }))
}

function fieldsOf<T>(bytes: Uint8Array, wanted: number, read: (r: protobuf.Reader) => T): T[] {
  const values: T[] = []
  eachField(bytes, wanted, (r) => values.push(read(r)))
  return values
}

/** Reads every field with this tag and skips the others. Throws RangeError if the bytes are not a valid message. */
function eachField(bytes: Uint8Array, wanted: number, read: (r: protobuf.Reader) => unknown): void {
  const r = Reader.create(bytes)
  while (r.pos < r.len) {
    const tag = r.uint32()
    if (tag === wanted) read(r)
    else r.skipType(tag & 7)
  }
}
