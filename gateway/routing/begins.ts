// Decides in which fragment a transaction begins: near the rows that it will probably lock, and otherwise where the
// hash ring says.
import type { Reader } from '../../tc-core/base/bytes.ts'
import type { Dialect } from '../../tc-core/base/fields.ts'
import { readFields, schema } from '../../tc-core/base/schema.ts'
import { type KindHome, kindOf } from '../../tc-core/homes/kinds.ts'
import { SPREAD, type TableHomes } from '../../tc-core/homes/table-homes.ts'
import type { Upstream } from '../../tc-core/link/contract.ts'
import { BranchRegister } from '../../tc-core/wire/messages/index.ts'
import type { Pending } from '../clients/pending.ts'
import { BoundedLoads } from './bounded-loads.ts'
import type { Ring } from './ring.ts'

/** What the choice depends on. */
export interface BeginContext {
  /** Fragments that take new transactions. */
  readonly open: readonly number[]
  /** Knows which fragments are close, and which are too busy to get all begins. */
  readonly upstream: Pick<Upstream, 'placement'>
  readonly ring: Ring
  /**
   * Tells which fragment guards the rows of a table. Null if that is not known, or if begins are to be spread in any
   * case.
   */
  readonly homes: TableHomes | null
  /** Requests that wait for an answer. */
  readonly waiting: number
}

/** The fragment of requests that are parked before any fragment is known. */
export const NO_FRAGMENT = -1
/** A batch of begins goes to one fragment. It ends after this many begins or after this time. */
const BATCH_SIZE = 512
const BATCH_MS = 100
/**
 * A fragment that has refused a begin because it is full gets no more for this time (ms), unless all others have
 * refused one as well.
 */
const FULL_MS = 100
/** A begin is tried in at most this many fragments: more attempts only add load to a full cluster. */
const MAX_ATTEMPTS = 4
/** One begin per interval is followed, to learn which rows its transaction locks. */
const FOLLOW_MS = 10
/**
 * One of this many begins without a known home is followed too. Sampling only by time would mostly find the same few
 * kinds.
 */
const FOLLOW_UNKNOWN = 31
const MAX_FOLLOWED = 1_024
/** Kinds of transactions whose home is remembered. The one learned longest ago is dropped first. */
const MAX_KINDS = 256
/** Where the name is in a begin: behind the type, the timeout and its length. */
export const NAME_AT = 8

/** A batch of begins that go to one fragment: how many more it takes, and when it ends (ms). */
class Batch {
  fragment = NO_FRAGMENT
  left = 0
  until = 0
  /**
   * Counts the batches that were offered to the gateway's own nodes, including those that they were too busy to take.
   */
  readonly loads = new BoundedLoads()
}

export class Begins {
  /** One for the transactions of spread tables, and one for all others. */
  readonly #batches = { spread: new Batch(), other: new Batch() }
  #batchCount = 0
  /** Fragments that were full, and until when they get no begins (ms). */
  readonly #full = new Map<number, number>()
  /** By kind of transaction: the fragment that guards the first rows that one of this kind locked, or SPREAD. */
  readonly #homeOf = new Map<number, number>()
  /** The kinds of the followed transactions, by XID. */
  readonly #followed = new Map<string, number>()
  #followAt = 0
  #unknown = 0

  /**
   * A transaction that locks rows in its own fragment needs one log record there and asks no other fragment. A begin
   * does not say which rows will be locked, so we assume that transactions of the same application and name lock rows
   * of the same fragment. All other begins go in batches: those that arrive together go to one fragment and share a log
   * record. So do the next requests of their transactions, which arrive together as well. The ring chooses that
   * fragment, by the batch's number and its first application.
   */
  pickFragment(pending: Pending, context: BeginContext): number {
    const { homes } = context
    if (context.open.length <= 1) return context.open[0] ?? NO_FRAGMENT
    const open = this.#withRoom(context.open, pending.arrivedAt)
    const near = homes === null ? NO_FRAGMENT : this.#homeOf.get(kindOfBegin(pending))
    if (near === undefined) this.#unknown++
    else if (open.includes(near)) return near
    const isSpread = homes !== null && near === SPREAD
    const batch = this.#batches[isSpread ? 'spread' : 'other']
    const now = pending.arrivedAt
    if (batch.left === 0 || now >= batch.until || !open.includes(batch.fragment)) {
      const key = `${pending.client.applicationId}:${this.#batchCount++}`
      batch.fragment = onRing(key, open, context, isSpread, batch.loads)
      batch.left = BATCH_SIZE
      batch.until = now + BATCH_MS
    }
    batch.left--
    return batch.fragment
  }

  /**
   * Finds another fragment for a begin after its own one was too full. NO_FRAGMENT: the begin has to fail.
   * @param all the open fragments, also those that seemed nearly full when their load was sampled
   */
  pickOther(pending: Pending, context: BeginContext, all: readonly number[], now: number): number {
    this.#full.set(pending.fragment, now + FULL_MS)
    // An earlier attempt may have been executed, and only the same fragment would notice.
    if (pending.isRetry || pending.session.closed) return NO_FRAGMENT
    pending.refusedBy = [...pending.refusedBy, pending.fragment]
    const others = (some: readonly number[]) => some.filter((fragment) => !pending.refusedBy.includes(fragment))
    const preferred = others(context.open)
    const open = preferred.length > 0 ? preferred : others(all)
    if (open.length === 0 || pending.refusedBy.length >= MAX_ATTEMPTS) return NO_FRAGMENT
    return this.pickFragment(pending, { ...context, open })
  }

  #withRoom(open: readonly number[], now: number): readonly number[] {
    if (this.#full.size === 0) return open
    for (const [fragment, until] of this.#full) if (now >= until) this.#full.delete(fragment)
    const others = open.filter((fragment) => !this.#full.has(fragment))
    return others.length > 0 ? others : open
  }

  /** Called when a begin was given its XID, `pending.proposed`. */
  follow(pending: Pending): void {
    if (this.#unknown >= FOLLOW_UNKNOWN) this.#unknown = 0
    else if (pending.arrivedAt >= this.#followAt) this.#followAt = pending.arrivedAt + FOLLOW_MS
    else return
    remember(this.#followed, pending.proposed, kindOfBegin(pending), MAX_FOLLOWED)
  }

  /**
   * Called when a transaction registers a branch; `r` is positioned after the XID. Throws if the rest of the body
   * cannot be read.
   */
  learnHome(xid: string, r: Reader, dialect: Dialect, homes: TableHomes): void {
    const kind = this.#followed.get(xid)
    if (kind === undefined) return
    const { resourceId, lockKey } = readFields(AFTER_XID, r, dialect)
    const colon = lockKey.indexOf(':')
    if (colon < 0) return
    this.#followed.delete(xid)
    remember(this.#homeOf, kind, homes(resourceId, lockKey.slice(0, colon)), MAX_KINDS)
  }

  /** Called with what a leader has seen: the branches may have come through another gateway. */
  learnHomes(kinds: readonly KindHome[]): void {
    for (const [kind, home] of kinds) remember(this.#homeOf, kind, home, MAX_KINDS)
  }

  /** Called when the set of open fragments changes. */
  endBatch(): void {
    this.#batches.spread.left = this.#batches.other.left = 0
  }
}

/**
 * Chooses the fragment of a batch. Few large messages between a gateway and its own nodes cost least, so other nodes
 * are skipped unless the own one is too busy. A transaction of a spread table shares log records with the locks of
 * others, if it begins at one of the homes.
 */
function onRing(
  key: string,
  open: readonly number[],
  context: BeginContext,
  isSpread: boolean,
  loads: BoundedLoads
): number {
  const {
    ring,
    upstream: { placement },
    waiting
  } = context
  const homes = isSpread ? placement?.closestHomes : undefined
  const own = (homes?.length ? homes : placement?.closest)?.filter(([fragment]) => open.includes(fragment))
  if (own?.length) {
    const close = loads.assign(key, ring, own)
    if (placement!.takes(close, waiting)) return close
  }
  return ring.fragmentOf(key, (fragment) => open.includes(fragment))
}

const { xid: _, ...fields } = BranchRegister.fields
const AFTER_XID = schema(BranchRegister.code, BranchRegister.name, fields)

function kindOfBegin({ client, bytes, start, end }: Pending): number {
  return kindOf(client.applicationId, bytes, start + NAME_AT, end)
}

/** Adds an entry as the newest one. Above `max` entries, the oldest one is dropped. */
function remember<K>(known: Map<K, number>, key: K, value: number, max: number): void {
  known.delete(key)
  known.set(key, value)
  if (known.size > max) known.delete(known.keys().next().value!)
}
