// Helpers for the tests of the Redis engine: a fake cluster and stores that are closed with the test, and writes as the log makes them.
import type { ExecutionContext } from 'ava'
import { writeSlot } from '../../../../tc-core/replication/slot.ts'
import type { Lane, Storage } from '../../../../tc-core/storage/common/port.ts'
import { openRedis } from '../../../../tc-core/storage/redis/redis.ts'
import { REDIS_TUNING, type RedisTuning } from '../../../../tc-core/storage/redis/tuning.ts'
import { type Fault, StandIn, type StandInOptions } from './stand-in.ts'

export const bytes = (text: string) => Buffer.from(text)
/** Long time limits for tests that do not test them, so that a slow machine causes no failures. */
export const PATIENT: RedisTuning = {
  ...REDIS_TUNING,
  connectMs: 20_000,
  commandMs: 20_000,
  operationMs: 30_000,
  openMs: 20_000
}

export async function start(t: ExecutionContext, options: StandInOptions = {}): Promise<StandIn> {
  const cluster = await StandIn.start(options)
  t.teardown(() => cluster.stop())
  return cluster
}

export async function open(t: ExecutionContext, url: string, tuning: Partial<RedisTuning> = {}): Promise<Storage> {
  const storage = await openRedis(url, { ...PATIENT, ...tuning })
  t.teardown(() => storage.close())
  return storage
}

export async function laneTo(t: ExecutionContext, cluster: StandIn, tuning?: Partial<RedisTuning>): Promise<Lane> {
  return (await open(t, `redis://${cluster.hosts}`, tuning)).lane('0')
}

/** Writes like the log: repeats until the outcome is known. */
export function slot(lane: Lane, key: string, value: string) {
  const options = {
    lane,
    sleep: () => new Promise<void>((then) => setImmediate(then)),
    onTrouble: () => {},
    abandoned: () => false
  }
  return writeSlot(options, key, bytes(value))
}

/** Injects a fault once, for the first command with this name. */
export function once(cluster: StandIn, name: string, fault: Fault): void {
  let left = 1
  cluster.fault = (command) => (command.name === name && left-- > 0 ? fault : null)
}
