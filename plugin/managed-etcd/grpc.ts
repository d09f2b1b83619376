// The calls of etcd's gRPC API that show and change its members. They are rare, so each has a connection of its own, which ends with it.

import { connect } from 'node:http2'
import { createRequire } from 'node:module'
import type { Root } from 'protobufjs'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { withDeadline } from '../../tc-core/base/timing.ts'
import { readTlsFiles, type TlsFiles } from '../../tc-core/storage/common/tls-files.ts'

/** Loads packages that only few starts need. */
const require = createRequire(import.meta.url)

/** The fields that are used here. */
const MESSAGES = `syntax = "proto3";
message Header { uint64 cluster_id = 1; uint64 member_id = 2; }
message Member { uint64 ID = 1; string name = 2; repeated string peerURLs = 3; repeated string clientURLs = 4; bool isLearner = 5; }
message Empty {}
message Key { bytes key = 1; }
message Id { uint64 ID = 1; }
message Add { repeated string peerURLs = 1; bool isLearner = 2; }
message Update { uint64 ID = 1; repeated string peerURLs = 2; }
message Listed { Header header = 1; repeated Member members = 2; }
message Added { Member member = 2; repeated Member members = 3; }`

/** The request and the answer of each call. */
export const CALLS = {
  'KV/Range': ['Key', 'Empty'],
  'Maintenance/Status': ['Empty', 'Empty'],
  'Cluster/MemberList': ['Empty', 'Listed'],
  'Cluster/MemberAdd': ['Add', 'Added'],
  'Cluster/MemberPromote': ['Id', 'Empty'],
  'Cluster/MemberRemove': ['Id', 'Empty'],
  'Cluster/MemberUpdate': ['Update', 'Empty']
} as const

export type Call = keyof typeof CALLS

/** gRPC puts a flag and the length before each message. */
const PREFIX_BYTES = 5

let root: Root | undefined

function typeOf(name: string) {
  root ??= (require('protobufjs') as typeof import('protobufjs')).parse(MESSAGES, { keepCase: true }).root
  return root.lookupType(name)
}

/** Ids are decimal texts, because they have 64 bits. */
export function encode(name: string, message: object): Buffer {
  const type = typeOf(name)
  const bytes = type.encode(type.fromObject(message)).finish()
  const prefix = Buffer.alloc(PREFIX_BYTES)
  prefix.writeUInt32BE(bytes.length, 1)
  return Buffer.concat([prefix, bytes])
}

function decode(name: string, bytes: Buffer): object {
  const type = typeOf(name)
  return type.toObject(type.decode(bytes.subarray(PREFIX_BYTES)), { longs: String, arrays: true })
}

/** Rejects with etcd's reason, or after `ms`. */
export async function callEtcd<T>(
  address: string,
  tls: TlsFiles | null,
  call: Call,
  request: object,
  ms: number
): Promise<T> {
  const [requestType, answerType] = CALLS[call]
  const body = encode(requestType, request)
  const session = tls ? connect(`https://${address}`, readTlsFiles(tls)) : connect(`http://${address}`)
  const answer = new Promise<Buffer>((resolve, reject) => {
    const headers = {
      ':method': 'POST',
      ':path': `/etcdserverpb.${call}`,
      'content-type': 'application/grpc',
      te: 'trailers'
    }
    const stream = session.on('error', reject).request(headers)
    const chunks: Buffer[] = []
    // A refusal has its status in the headers, and any other answer in the trailers.
    const outcome: Record<string, unknown> = {}
    const note = (fields: object) => Object.assign(outcome, fields)
    stream.on('response', note).on('trailers', note).on('error', reject)
    stream.on('data', (chunk: Buffer) => chunks.push(chunk))
    stream.on('close', () => {
      if (outcome['grpc-status'] === '0') resolve(Buffer.concat(chunks))
      else reject(new Error(String(outcome['grpc-message'] ?? `${address} has closed the connection`)))
    })
    stream.end(body)
  })
  const bytes = await withDeadline(systemRuntime, ms, answer, () => {
    throw new Error(`${address} does not answer within ${ms} ms`)
  }).finally(() => session.destroy())
  return decode(answerType, bytes) as T
}
