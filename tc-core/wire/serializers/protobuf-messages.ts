// The protobuf definitions of Seata's messages: their names, and the number of each field.
// Source: Apache Seata's .proto files, unchanged since 1.0 except for the package.

import type { AnyMessage } from '../../base/schema.ts'
import { GlobalStatus, PACKAGES, statusFor } from '../messages/codes.ts'
import { schemaOf } from '../messages/index.ts'
import {
  anys,
  bool,
  type Context,
  enumeration,
  ids,
  int32,
  int64,
  type Node,
  nest,
  readAny,
  readNamed,
  type Shape,
  Shapes,
  text,
  typeCode,
  writeAny,
  writeNamed
} from './protobuf.ts'

/**
 * In protobuf, exception codes have no BeginFailed, so all later codes are one lower. There are none above FailedStore
 * (18 in Seata's own serializer).
 */
const LAST_EXCEPTION = 18
/**
 * LockKeyConflictFailFast before 2.0 and since then, in the clients' own numbers. It is sent as LockKeyConflict, which
 * means the same to an RM.
 */
const FAIL_FAST: readonly number[] = [19, 20]
const LOCK_KEY_CONFLICT = 2

function exceptionToProtobuf(code: number): number {
  if (FAIL_FAST.includes(code)) return LOCK_KEY_CONFLICT - 1
  return code >= LOCK_KEY_CONFLICT && code <= LAST_EXCEPTION ? code - 1 : 0
}

/** Stands for all values outside the range of a byte. No enum of Seata uses it. */
const UNKNOWN = 127

const same = (n: number) => n
const read = (n: number) => (n >= 0 && n < UNKNOWN ? n : UNKNOWN)
/** In Seata's own serializer, the result of UnregisterRM has no result code, only `identified`. */
const resultCode: Node = {
  ...enumeration('resultCode', read, same),
  write(w, tag, values) {
    if (Number(values.resultCode ?? values.identified ?? 0) !== 0) w.uint32(tag).int32(1)
  }
}
const exceptionCode = enumeration('transactionExceptionCode', (n) => (n === 0 ? 0 : read(n + 1)), exceptionToProtobuf)
/** The last status is Finished, as for clients before 1.5. */
const globalStatus = enumeration('globalStatus', read, (n) => (n < 0 ? GlobalStatus.UnKnown : statusFor(n, 0)))
const branchStatus = enumeration('branchStatus', read, same)
/** AT, TCC and SAGA. This serializer has no value for XA. */
const branchType = enumeration('branchType', read, same)

const abstractMessage = nest({ 1: typeCode })
const result = nest({ 1: abstractMessage, 2: resultCode, 3: text('msg') })
const request = nest({ 1: abstractMessage })
const response = nest({ 1: result, 2: exceptionCode })

const identifyRequest = nest({
  1: abstractMessage,
  2: text('version'),
  3: text('applicationId'),
  4: text('transactionServiceGroup'),
  5: text('extraData')
})
const identifyResponse: Shape = {
  1: nest({ 1: result, 2: text('version'), 4: bool('identified') })
}
const resourceIds: Shape = { 1: identifyRequest, 2: text('resourceIds') }

const globalEndRequest = nest({ 1: request, 2: text('xid'), 3: text('extraData') })
const globalEndResponse: Shape = { 1: nest({ 1: response, 2: globalStatus }) }

const branchRegister: Shape = {
  1: request,
  2: text('xid'),
  3: branchType,
  4: text('resourceId'),
  5: text('lockKey'),
  6: text('applicationData')
}
const branchEndRequest: Shape = {
  1: nest({
    1: request,
    2: text('xid'),
    3: int64('branchId'),
    4: branchType,
    5: text('resourceId'),
    6: text('applicationData')
  })
}
const branchEndResponse: Shape = {
  1: nest({ 1: response, 2: text('xid'), 3: int64('branchId'), 4: branchStatus })
}

const shapes = new Shapes(PACKAGES)

const SHAPES: readonly (readonly [number, string, Shape])[] = [
  [1, 'GlobalBeginRequestProto', { 1: request, 2: int32('timeout'), 3: text('transactionName') }],
  [2, 'GlobalBeginResponseProto', { 1: response, 2: text('xid'), 3: text('extraData') }],
  [3, 'BranchCommitRequestProto', branchEndRequest],
  [4, 'BranchCommitResponseProto', branchEndResponse],
  [5, 'BranchRollbackRequestProto', branchEndRequest],
  [6, 'BranchRollbackResponseProto', branchEndResponse],
  [7, 'GlobalCommitRequestProto', { 1: globalEndRequest }],
  [8, 'GlobalCommitResponseProto', globalEndResponse],
  [9, 'GlobalRollbackRequestProto', { 1: globalEndRequest }],
  [10, 'GlobalRollbackResponseProto', globalEndResponse],
  [11, 'BranchRegisterRequestProto', branchRegister],
  [12, 'BranchRegisterResponseProto', { 1: response, 2: int64('branchId') }],
  [
    13,
    'BranchReportRequestProto',
    {
      1: request,
      2: text('xid'),
      3: int64('branchId'),
      4: text('resourceId'),
      5: branchStatus,
      6: text('applicationData'),
      7: branchType
    }
  ],
  [14, 'BranchReportResponseProto', { 1: response }],
  [15, 'GlobalStatusRequestProto', { 1: globalEndRequest }],
  [16, 'GlobalStatusResponseProto', globalEndResponse],
  [17, 'GlobalReportRequestProto', { 1: globalEndRequest, 2: globalStatus }],
  [18, 'GlobalReportResponseProto', globalEndResponse],
  [21, 'GlobalLockQueryRequestProto', { 1: nest(branchRegister) }],
  [22, 'GlobalLockQueryResponseProto', { 1: response, 2: bool('lockable') }],
  [59, 'MergedWarpMessageProto', { 1: abstractMessage, 2: anys('messages', shapes), 3: ids('msgIds') }],
  [60, 'MergedResultMessageProto', { 1: abstractMessage, 2: anys('messages', shapes) }],
  [101, 'RegisterTMRequestProto', { 1: identifyRequest }],
  [102, 'RegisterTMResponseProto', identifyResponse],
  [103, 'RegisterRMRequestProto', resourceIds],
  [104, 'RegisterRMResponseProto', identifyResponse],
  [105, 'UnregisterRMRequestProto', resourceIds],
  [106, 'UnregisterRMResponseProto', identifyResponse],
  [111, 'UndoLogDeleteRequestProto', { 1: request, 2: text('resourceId'), 3: int32('saveDays'), 4: branchType }],
  [121, 'BatchResultMessageProto', { 1: abstractMessage, 2: anys('messages', shapes), 3: ids('msgIds') }]
]

/** proto3 omits zero, false and empty values. */
function absent(initial: unknown): () => unknown {
  if (Array.isArray(initial)) return () => []
  const zero = typeof initial === 'number' ? 0 : initial
  return () => zero
}

for (const [code, name, shape] of SHAPES) {
  const fields = schemaOf(code).entries.map(([field, { initial }]) => [field, absent(initial)] as const)
  shapes.add(code, name, shape, () => Object.fromEntries(fields.map(([field, make]) => [field, make()])))
}

/** Reads a protobuf body and stores the peer's package in `context`. Throws UnreadableMessage. */
export function readProtobuf(body: Buffer, context: Context): AnyMessage {
  return readNamed(shapes, body, context)
}

/** Writes a message as a protobuf body. */
export function writeProtobuf(message: AnyMessage, context: Context): Buffer {
  return writeNamed(shapes, message, context)
}

/** Reads the body of a gRPC message. Throws UnreadableMessage. */
export function readGrpcBody(body: Buffer, context: Context): AnyMessage {
  return readAny(shapes, body, context)
}

/** An error may quote long row keys, but Java reads at most 16 KiB over gRPC. A character takes up to three bytes. */
const MAX_GRPC_ERROR_LENGTH = 4_000

export function writeGrpcBody(message: AnyMessage, context: Context): Buffer {
  const { msg = '' } = message as { msg?: string }
  const isLong = msg.length > MAX_GRPC_ERROR_LENGTH
  const short = isLong ? { ...message, msg: msg.slice(0, MAX_GRPC_ERROR_LENGTH).toWellFormed() } : message
  return Buffer.from(writeAny(shapes, short, context).finish())
}
