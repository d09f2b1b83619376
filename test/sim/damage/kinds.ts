// Every kind of key in a store, what its damage may cost, and the ways to damage it.
import type { Random } from '../../tc-core/core/random.ts'
import type { Flavor } from './deployment.ts'

export interface Kind {
  readonly pattern: RegExp
  /** `nothing`: transactions go on. `repair`: the same if a replica survives. `refusal`: an operator may be needed. */
  readonly costs: 'nothing' | 'repair' | 'refusal'
  readonly only?: Flavor
  /** For keys that a healthy run does not leave behind. */
  readonly planted?: readonly [key: string, value: unknown]
}

const ofFragment = (name: string, costs: Kind['costs']): Kind => ({ pattern: new RegExp(`:\\d+}:${name}`), costs })
const planted = (key: string, value: unknown, costs: Kind['costs'] = 'nothing'): Kind => ({
  pattern: new RegExp(`${key}$`),
  costs,
  planted: [`{sim:${key}`, value]
})
const OF_OTHER_DATA = { kind: 'lost', id: 'other', node: 'gone', at: 1, evidence: 'emptied', fragments: [] }

export const KINDS: Readonly<Record<string, Kind>> = {
  record: ofFragment('e:', 'repair'),
  manifest: ofFragment('s:', 'repair'),
  chunk: ofFragment('c:', 'repair'),
  hint: ofFragment('hint', 'nothing'),
  swept: ofFragment('swept', 'nothing'),
  terms: ofFragment('terms', 'nothing'),
  history: ofFragment('h:', 'nothing'),
  counts: ofFragment('n:', 'nothing'),
  alive: planted('0}:alive', 11),
  clusterRecord: { pattern: /meta}:e:/, costs: 'refusal' },
  groupRecord: { pattern: /groups}:e:/, costs: 'refusal' },
  checkpoint: { pattern: /meta}:checkpoint:/, costs: 'nothing' },
  heartbeat: { pattern: /live}:/, costs: 'nothing', only: 'etcd' },
  linkKey: { pattern: /meta}:link-key/, costs: 'refusal', only: 'sql' },
  storeId: { pattern: /meta}:store-id/, costs: 'refusal', only: 'several' },
  storeOwner: { pattern: /meta}:store-owner/, costs: 'refusal', only: 'several' },
  seen: { pattern: /meta}:seen/, costs: 'refusal', only: 'several' },
  copy: { pattern: /meta}:copy:/, costs: 'nothing', only: 'several' },
  halt: planted('meta}:halt', [OF_OTHER_DATA], 'refusal'),
  rollCall: {
    ...planted('meta}:roll-call', { id: '1:1', round: 1, names: ['1'], age: 5, at: 1, isOver: true }, 'refusal'),
    only: 'sql'
  },
  answer: { ...planted('meta}:answer:1', { id: '1:1', xids: [] }), only: 'sql' },
  repaired: { ...planted('meta}:repaired', { at: 1, xids: [] }), only: 'sql' },
  probe: planted('meta}:probe:1', '7:1'),
  restoring: planted('meta}:restoring', 'restoring 1 2'),
  // Only parts outside the simulator read these three, so this shows no more than that nodes do without them.
  contact: planted('contact}:1', { token: 't', addresses: ['10.1.0.1:8091'] }),
  logouts: planted('meta}:logouts', [['login', 1]]),
  folder: planted('folder}:alive', 1)
}

export const HARMS = ['delete', 'deleteRun', 'flip', 'truncate', 'older'] as const
export type Harm = (typeof HARMS)[number]

/** The key without its last number. */
export const seriesOf = (key: string) => key.replace(/\d{14}$/, '')

/**
 * Returns the keys that were changed.
 * @param older the first value that each key was seen with
 */
export function inflict(
  harm: Harm,
  kind: Kind,
  values: Map<string, Buffer>,
  older: Map<string, Buffer>,
  random: Random
) {
  const all = [...values.keys()].filter((key) => kind.pattern.test(key)).sort()
  if (all.length === 0) throw new Error(`the store has no key like ${kind.pattern}`)
  const name = seriesOf(random.pick(all))
  const series = all.filter((key) => seriesOf(key) === name)
  // The newest keys matter most.
  const at = series.length - 1 - random.below(Math.min(series.length, random.pick([1, 3, 1_000, 1_000])))
  const key = series[at]!
  const value = Buffer.from(values.get(key)!)
  const changed = series.slice(harm === 'deleteRun' ? random.below(at) : at, at + 1)
  for (const key of changed) values.delete(key)
  if (harm === 'flip') value[random.below(value.length)]! ^= 1 << random.below(8)
  if (harm === 'flip') values.set(key, value)
  if (harm === 'truncate') values.set(key, value.subarray(0, random.below(value.length)))
  // A key that is written once has no older value, and gets that of the key before it.
  if (harm === 'older') values.set(key, values.get(series[at - 1]!) ?? older.get(key) ?? value)
  return changed
}
