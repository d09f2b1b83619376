// The rank of a peer that had to step aside.
import test from 'ava'
import { ClusterState } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { Seniority } from '../../../../tc-core/cluster/neighbors/seniority.ts'
import type { StoreHeartbeat } from '../../../../tc-core/cluster/neighbors/store-heartbeat.ts'

test('a peer that has stepped aside ranks low for ten minutes, or until it has linked to the others', (t) => {
  const seniority = new Seniority({ name: 'peer:a', cluster: new ClusterState(), heartbeats: {} as StoreHeartbeat })
  seniority.steppedAside(0)
  t.deepEqual([seniority.level(599_999), seniority.level(600_000)], [-1, 0])
  seniority.reunited()
  t.is(seniority.level(1), 0)
})
