// A store whose logs a test writes record by record, and then damages.
import { type AcceptOptions, acceptLoss } from '../../../../tc-core/backup/loss/accept-loss.ts'
import { StoreCalls } from '../../../../tc-core/backup/store-calls.ts'
import { readState } from '../../../../tc-core/backup/stored-state.ts'
import { Writer } from '../../../../tc-core/base/bytes.ts'
import { initialLayout } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { type HaltReport, type KnownTransaction, packTransactions } from '../../../../tc-core/cluster/metadata/halt.ts'
import { type Effect, writeEffect } from '../../../../tc-core/core/model/effects.ts'
import { NOTHING, withSegment } from '../../../../tc-core/history/catalog.ts'
import { Segments } from '../../../../tc-core/history/segments.ts'
import { Keys } from '../../../../tc-core/replication/keys.ts'
import { decodeRecord, encodeRecord, RecordKind } from '../../../../tc-core/replication/record.ts'
import { MemoryData, openMemory } from '../../../../tc-core/storage/memory.ts'
import { BranchType, type GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { timeOf, transactionId } from '../../../../tc-core/wire/xid.ts'
import { putRecord } from '../../../sim/peers/age.ts'
import { syncPacker } from '../../../support/sync-packer.ts'

export const NOW = 1_800_000_000_000
export const META = new Keys('test', 'meta')
export const keysOf = (fragment = 0) => new Keys('test', fragment)
export const xidOf = (n: number, fragment = 0, at = NOW) => `10.0.0.1:8091:${transactionId(fragment, at, n)}`

export const begin = (xid: string, transactionName = 'order'): Effect => ({
  ...{ type: 1, xid, applicationId: 'shop', transactionServiceGroup: 'group', transactionName },
  ...{ timeout: 60_000, beginTime: NOW, idempotencyKey: 0n }
})
/** A branch of AT if it has rows, and otherwise of TCC. @param home of its rows, if that is another fragment */
export const branch = (xid: string, id: number, lockKey = '', home?: number): Effect & { type: 2 } => ({
  ...{ type: 2, xid, branchId: BigInt(id), branchType: lockKey ? BranchType.AT : BranchType.TCC, resourceId: 'db' },
  ...{ clientId: 'shop:10.0.0.2:1', lockKey, applicationData: '', idempotencyKey: 0n },
  rowsLocked: lockKey !== '' && home === undefined,
  homes: home === undefined ? [] : [{ home, rows: 1 }]
})
export const removed = (xid: string, id: number): Effect => ({ type: 4, xid, branchId: BigInt(id) })
export const status = (xid: string, status: number): Effect => ({ type: 5, xid, status })
export const unlocked = (xid: string, id = 0): Effect => ({ type: 6, xid, branchId: BigInt(id) })
export const ended = (xid: string, status: number): Effect => ({ type: 7, xid, status })
/** At the home of rows, for a transaction of fragment 0. */
export const locked = (xid: string, id: number, lockKey: string): Effect => ({
  ...{ type: 8, xid, branchId: BigInt(id), fragment: 0, resourceId: 'db', lockKey }
})

export class WrittenStore {
  readonly data = new MemoryData()
  readonly values = this.data.values
  readonly storage = openMemory(this.data)
  readonly slept: number[] = []
  readonly clock = { now: () => NOW, steady: () => 0, sleep: async (ms: number) => void this.slept.push(ms) }
  readonly calls = new StoreCalls('test', this.clock)
  readonly #ends: number[] = []

  constructor(fragments = 2) {
    if (fragments > 0) putRecord(this.values, 'test', 1, initialLayout({ fragments, lockParts: 1 }))
  }

  /** Appends a record for each item. A null is a record that is lost. */
  write(records: readonly (Effect | readonly Effect[] | null)[], { fragment = 0, term = 1 } = {}): this {
    for (const effects of records) {
      const index = (this.#ends[fragment] = (this.#ends[fragment] ?? 0) + 1)
      if (effects) this.put(index, [effects].flat(), { fragment, term })
    }
    return this
  }

  /** Appends the record with which a term begins. */
  lead(term: number): this {
    this.put((this.#ends[0] = (this.#ends[0] ?? 0) + 1), [], { term, kind: RecordKind.Lead })
    return this
  }

  put(index: number, effects: readonly Effect[], { fragment = 0, term = 1, kind = RecordKind.Data as number } = {}) {
    const w = new Writer(256)
    for (const effect of effects) writeEffect(w, effect)
    const record = { kind, index, term, writer: 1n, node: 'a', payload: w.written }
    this.values.set(keysOf(fragment).entry(index), encodeRecord(record))
  }

  /** Of fragment 0. */
  records(...indexes: number[]) {
    return indexes.map((index) => decodeRecord(this.values.get(keysOf().entry(index))!, index, ''))
  }

  /** Adds a segment to the history of fragment 0. */
  async record(upTo: number, all: Readonly<Record<string, keyof typeof GlobalStatus>>): Promise<void> {
    const segments = new Segments(this.calls.access(this.storage, 0), keysOf(), syncPacker)
    await segments.find()
    const text = Object.entries(all).map(([xid, status]) => `${JSON.stringify({ xid, status })}\n`)
    const times = Object.keys(all).map(timeOf)
    const row = {
      kind: 0,
      level: 0,
      count: 1,
      from: Math.min(...times),
      to: Math.max(...times),
      bytes: 1,
      unpacked: 1
    } as const
    await segments.add(await syncPacker.pack(Buffer.from(text.join(''))), (catalog = NOTHING, n) => ({
      ...withSegment(catalog, { ...row, n }, [], { bytes: [1e9, 1e9], since: 0 }),
      upTo
    }))
  }

  /** Adds the report of a halted process that had fragment 0 up to `index`, and remembers it from `from` on. */
  async report(index: number, told: KnownTransaction[], more: Partial<HaltReport> & { from?: number } = {}) {
    const { from = 1, ...rest } = more
    const log = this.calls.clusterLog(this.storage, 'test')
    await log.readOn()
    const reports = JSON.parse(String(this.values.get(META.halt) ?? '[]'))
    const fragments = [{ fragment: 0, index, xids: [], ...packTransactions(told, from, 1e6) }]
    const report = { kind: 'lost', id: log.fullId, node: `n${reports.length}`, at: 1, evidence: 'gone', fragments }
    this.values.set(META.halt, Buffer.from(JSON.stringify([...reports, { ...report, ...rest }])))
  }

  accept(more: Partial<AcceptOptions> = {}) {
    const { storage: first, clock } = this
    const stores = { first, further: async () => [], packer: syncPacker }
    return acceptLoss({ cluster: 'test', ...stores, clock, by: 'test', agree: async () => {}, ...more })
  }

  /** The verdicts, each as `outcome needs`, with `lost` in front if the transaction is not kept. */
  async verdicts(): Promise<string[]> {
    const { transactions } = (await this.accept())!.loss
    return transactions.map(({ outcome, needs, isKept }) => `${isKept ? '' : 'lost '}${outcome} ${needs}`)
  }

  /** What a new process reads. */
  async read(fragment = 0) {
    const { damage, state, ...position } = await readState(this.calls.access(this.storage, fragment), fragment)
    if (damage) throw damage
    return {
      ...position,
      state,
      /** The status of an open transaction, and the ids of its branches. */
      open(xid: string) {
        const session = state.sessions.get(xid)
        return session && [session.status, ...session.branches.map(({ branchId }) => Number(branchId))]
      },
      holder: (pk: string) => state.locks.conflict('', 'db', [{ table: 't', pk }])?.owner
    }
  }
}
