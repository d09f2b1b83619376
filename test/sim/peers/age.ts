// Writes a cluster log without running the processes that would have written it.
import { Writer } from '../../../tc-core/base/bytes.ts'
import {
  type ClusterEffect,
  ClusterState,
  writeClusterEffects
} from '../../../tc-core/cluster/metadata/cluster-state.ts'
import { join, leave, type PlacementRules } from '../../../tc-core/cluster/metadata/placement.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { encodeRecord, RecordKind } from '../../../tc-core/replication/record.ts'

export function putRecord(
  values: Map<string, Buffer>,
  cluster: string,
  index: number,
  effects: readonly ClusterEffect[]
) {
  const w = new Writer(256)
  writeClusterEffects(w, effects)
  const record = { kind: RecordKind.Data, index, term: 0, writer: 7n, node: 'earlier', payload: w.written }
  values.set(new Keys(cluster, 'meta').entry(index), encodeRecord(record))
}

/** So many peers have started and stopped, one after the other. */
export function ageStore(values: Map<string, Buffer>, cluster: string, rules: PlacementRules, starts: number): void {
  const state = new ClusterState()
  for (let index = 1; index <= 2 * starts; index++) {
    const member = { name: `peer:old:${(index + 1) >> 1}`, link: '127.0.0.1:1', http: '127.0.0.1:1' }
    const effects = index % 2 === 1 ? join(state, member, rules) : leave(state, member.name, rules)
    for (const effect of effects) state.apply(effect)
    putRecord(values, cluster, index, effects)
  }
}
