// Generates application programs that move money. Each is correct by the manual, however carelessly it is written.
import { crc32 } from 'node:zlib'
import { type Random, random } from '../../../tc-core/core/random.ts'

/**
 * `at` is SQL on the wrapped pool, with AT or XA, and `pooled` a step that writes through that pool. `external` and
 * `unfenced` use a payment provider.
 */
const KINDS = ['at', 'at', 'tcc', 'step', 'pooled', 'external', 'unfenced'] as const
export type Kind = (typeof KINDS)[number]

/** Each has an account of its own, so the balance shows how often it has happened. */
export interface Entry {
  readonly account: number
  readonly amount: number
}

/** One branch. */
export interface Write {
  readonly type: 'write'
  readonly kind: Kind
  readonly entries: readonly Entry[]
  /** How a handler sends the statements of its entries. */
  readonly order: 'inTurn' | 'all' | 'unawaited'
  /** `spent`: a plain writer then takes what was credited. */
  readonly trouble?: 'fails' | 'hangs' | 'spent' | undefined
}

export type Node =
  | Write
  | { readonly type: 'throw' | 'timeout' }
  | { readonly type: 'pause'; readonly announces?: number | undefined }
  | { readonly type: 'inTurn' | 'all'; readonly parts: readonly Node[] }
  | { readonly type: 'nested' | 'caught' | 'unawaited' | 'mayFail' | 'later'; readonly body: Node }
  /**
   * After the work, the answer is `lost`, or is a 503 that the dispatcher `retries`. Or the service `refuses` with 409,
   * and its caller goes on.
   */
  | { readonly type: 'call'; readonly body: Node; readonly trouble?: 'lost' | 'retries' | 'refuses' | undefined }
  /** One call, whose parts each run in a request of their own, which redirects to the next. */
  | { readonly type: 'redirected'; readonly parts: readonly Node[] }

export const CALLEES = 3
export const MAX_HOPS = 4

export interface Program {
  readonly seed: number
  readonly isRoute: boolean
  readonly body: Node
  readonly writes: readonly Write[]
  /** Which of the coordinator's answers breaks its connection instead of arriving. */
  readonly lostAnswer: number | undefined
}

export function generate(seed: number): Program {
  const { next, below, pick }: Random = random(seed)
  const writes: Write[] = []
  let accounts = 0
  const maybe = <const T>(share: number, ...values: T[]) => (next() < share ? pick(values) : undefined)

  function write(amounts: number[], failures: number): Write {
    const kind = pick(KINDS)
    const entries = amounts.map((amount) => ({ account: accounts++, amount }))
    const trouble =
      maybe(failures, 'fails') ??
      (kind === 'at' ? maybe(3 * Math.min(failures, 0.1), 'spent') : maybe(failures / 8, 'hangs'))
    writes.push({ type: 'write', kind, entries, order: pick(['inTurn', 'all', 'unawaited']), trouble })
    return writes.at(-1)!
  }

  /** Debit and credit in one branch. */
  const atomic = (failures: number) => write([-10, 10], failures)
  const perhapsRemote = (body: Node): Node => (next() < 0.2 ? { type: 'call', body } : body)
  const transfer = (failures: number): Node => ({
    type: pick(['inTurn', 'inTurn', 'all']),
    parts: [
      perhapsRemote(write([-10], failures / 2)),
      { type: 'pause', announces: seed % 2 ? accounts : undefined },
      perhapsRemote(write([10], failures))
    ]
  })

  /** Only what is all or nothing may be caught or left alone. So is a call. */
  const whole = (depth: number): Node =>
    next() < 0.5 ? atomic(0.4) : { type: 'nested', body: next() < 0.5 ? transfer(0.3) : node(depth) }

  /** One of its hops works, and few others do, so that no later work covers for work that is forgotten. */
  function redirected(): Node {
    const length = 2 + below(MAX_HOPS - 1)
    const worker = below(length - 1)
    const hop = (_: unknown, i: number): Node => (i === worker || next() < 0.15 ? atomic(0.06) : { type: 'pause' })
    return { type: 'redirected', parts: Array.from({ length }, hop) }
  }

  function node(depth: number): Node {
    if (depth === 0) return next() < 0.5 ? atomic(0.06) : transfer(0.04)
    return pick<() => Node>([
      () => node(0),
      () => ({ type: pick(['inTurn', 'all']), parts: [node(depth - 1), node(depth - 1)] }),
      () => ({ type: 'nested', body: node(depth - 1) }),
      () => ({ type: 'caught', body: whole(depth - 1) }),
      () => ({ type: 'unawaited', body: whole(depth - 1) }),
      () => ({ type: 'call', body: node(depth - 1), trouble: maybe(0.3, 'lost', 'retries') }),
      () => ({ type: 'call', body: node(depth - 1), trouble: 'refuses' }),
      redirected,
      () => ({ type: 'call', body: redirected(), trouble: 'refuses' }),
      () => ({ type: 'mayFail', body: { type: 'call', body: next() < 0.5 ? transfer(0.5) : whole(depth - 1) } }),
      () => ({ type: 'mayFail', body: { type: 'call', body: whole(depth - 1), trouble: maybe(0.6, 'lost') } })
    ])()
  }

  const parts = Array.from({ length: 1 + below(2) }, () => node(below(4)))
  const lostAnswer = maybe(0.15, below(8))
  if (lostAnswer === undefined && next() < 0.15)
    parts.unshift({ type: 'later', body: { type: 'nested', body: atomic(0) } })
  const ending = maybe(0.25, 'throw', 'throw', 'timeout')
  if (ending) parts.push({ type: ending })
  const isRoute = next() < 0.5
  // A plain writer matters only for a rollback.
  if (writes.some(({ trouble }) => trouble === 'spent') && next() < 0.7) parts.push({ type: 'throw' })
  return { seed, isRoute, body: { type: 'inTurn', parts }, writes, lostAnswer }
}

export function writesIn(node: Node): Write[] {
  return node.type === 'write'
    ? [node]
    : ('parts' in node ? node.parts : 'body' in node ? [node.body] : []).flatMap(writesIn)
}

/** The number of the service that does this work. It follows from the work, so that a repeated call goes there again. */
export function calleeOf(node: Node): number {
  return crc32(JSON.stringify(node)) % CALLEES
}

export function show(node: Node): string {
  const inner =
    node.type === 'write'
      ? [node.order, ...node.entries.map(({ account }) => `#${account}`)]
      : ('parts' in node ? node.parts : 'body' in node ? [node.body] : []).map(show)
  const trouble = 'trouble' in node && node.trouble ? [node.trouble] : []
  return `${node.type === 'write' ? node.kind : node.type}(${[...inner, ...trouble].join(', ')})`
}
