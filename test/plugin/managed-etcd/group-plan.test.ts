// Which nodes form further groups of a managed etcd.
import test from 'ava'
import { dissolved, founded, vacancies } from '../../../plugin/managed-etcd/group-plan.ts'
import { ClusterState, NodeJoined, NodeLeft, NodeRole, ROLES } from '../../../tc-core/cluster/metadata/cluster-state.ts'
import { groupChanged } from '../../../tc-core/cluster/metadata/store-layout.ts'

const spares = (names: string) => [...names].map((name) => ({ name, client: `${name}:1` }))

function clusterOf(names: string): ClusterState {
  const state = new ClusterState()
  for (const name of names) state.apply({ type: NodeJoined.code, name, link: '', http: '' })
  return state
}

test('every three spare nodes form a group, and no node is in two', (t) => {
  const state = clusterOf('abcdefg')
  t.is(founded(state, spares('ab')), null)
  const first = founded(state, spares('abcd'))!
  t.deepEqual(first, { group: 1, cluster: '', nodes: [...'abc'], clients: ['a:1', 'b:1', 'c:1'] })
  state.apply(groupChanged(first))
  t.is(founded(state, spares('abcde')), null)
  t.like(founded(state, spares('abcdefg')), { group: 2, nodes: [...'def'] })
})

test('a group that loses a node is given up while it has no data, and otherwise gets a spare node before a new group does', (t) => {
  const state = clusterOf('abcdef')
  const group = founded(state, spares('abc'))!
  state.apply(groupChanged(group))
  t.deepEqual([dissolved(state), vacancies(state)], [null, []])
  state.apply({ type: NodeRole.code, name: 'a', role: ROLES.indexOf('replaced') })
  t.deepEqual([dissolved(state), vacancies(state)], [{ ...group, nodes: [], clients: [] }, []])
  state.apply(groupChanged({ ...group, cluster: '7' }))
  state.apply({ type: NodeLeft.code, name: 'a' })
  t.deepEqual([dissolved(state), vacancies(state).length, founded(state, spares('def'))], [null, 1, null])
})
