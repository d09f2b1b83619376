// The orders that the judge places: every way into the chain, and every fault at every place.
import * as fc from 'fast-check'
import { type Fault, MODES, type Order, PROXIES, SERVICES } from './order.ts'

const CALLERS = ['no trace', 'sampled', 'unsampled', 'with baggage'] as const
const CALLS = ['chain', 'in turn', 'at once'] as const

export interface Case extends Order {
  readonly caller: (typeof CALLERS)[number]
  readonly proxy: (typeof PROXIES)[number]
  readonly hasSdk: boolean
}

const ENTRIES = CALLERS.flatMap((caller) =>
  PROXIES.flatMap((proxy) => [true, false].map((hasSdk) => ({ caller, proxy, hasSdk })))
)
const FAULTS = SERVICES.flatMap((service): Fault[] => [
  { service, kind: 'delay', place: 'phase two' },
  { service, kind: 'constraint', place: 'after' },
  ...(['delay', 'decline', 'crash'] as const).flatMap((kind) =>
    (['before', 'after'] as const).map((place) => ({ service, kind, place }))
  )
])

function modesFor(calls: Order['calls'], fault?: Fault): fc.Arbitrary<Order['modes']> {
  const mode = fc.constantFrom(...MODES)
  return fc.record({ orders: mode, payment: mode, ledger: mode }).filter((modes) => {
    // The HTTP participant calls nobody, and only two modes run code of the service at a commit.
    if (modes.orders === 'http' || (modes.payment === 'http' && calls === 'chain')) return false
    return fault?.place !== 'phase two' || ['tcc', 'http'].includes(modes[fault.service])
  })
}

export function casesOf(seed: number): Promise<Case[]> {
  const wanted: Partial<Case>[] = [...ENTRIES, ...CALLS.flatMap((calls) => FAULTS.map((fault) => ({ calls, fault })))]
  return Array.fromAsync(wanted, async ({ calls = 'chain', ...given }, id): Promise<Case> => {
    const rest = fc.tuple(fc.constantFrom(...ENTRIES), modesFor(calls, given.fault), fc.boolean())
    const drawn = await fc.sample(fc.noBias(rest), { seed: seed * 1_000 + id, numRuns: 5 })
    const [entry, modes, isFetch] = drawn.at(-1)!
    return { id, ...entry, modes, calls, transport: isFetch ? 'fetch' : 'node:http', ...given }
  })
}

export function headersOf({ id, caller }: Case): Record<string, string> {
  if (caller === 'no trace') return {}
  const traceparent = `00-${String(id).padStart(32, 'a')}-${'b'.repeat(16)}-0${Number(caller !== 'unsampled')}`
  return { traceparent, ...(caller === 'with baggage' && { tracestate: 'mesh=1,edge=2', baggage: 'tenant=7,plan=a' }) }
}
