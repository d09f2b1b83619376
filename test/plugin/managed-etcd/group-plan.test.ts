// Which nodes form further groups of a managed etcd, which may leave them, and whose data a member has.
import test from 'ava'
import { departureOf, needOf } from '../../../plugin/managed-etcd/departure.ts'
import { dissolved, founded, lacksSpares, vacancies } from '../../../plugin/managed-etcd/group-plan.ts'
import { foreignData } from '../../../plugin/managed-etcd/own-cluster.ts'
import { ClusterState, NodeJoined, NodeLeft, NodeRole, ROLES } from '../../../tc-core/cluster/metadata/cluster-state.ts'
import { groupChanged } from '../../../tc-core/cluster/metadata/store-layout.ts'
import { VirtualCluster } from '../../tc-core/cluster/virtual-cluster.ts'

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

test('spare nodes wait for the place of a drained one, and a node gets a second place only if there is no other', (t) => {
  const state = clusterOf('abcdef')
  const group = founded(state, spares('def'))!
  state.apply({ type: NodeRole.code, name: 'a', role: ROLES.indexOf('draining') })
  t.is(founded(state, spares('def')), null)
  t.false(lacksSpares(state, [...'bc']))
  state.apply(groupChanged(group))
  t.true(lacksSpares(state, [...'bc']))
})

test('a node may leave only if its group keeps its data and its majority', (t) => {
  const need = (nodes: string, voters: string, running: string, group = 0) =>
    String(needOf({ group, voters: [...voters], running: [...running] }, clusterOf(nodes), 'a', running.includes('a')))
  t.is(need('abc', 'abc', 'abc'), 'null')
  t.is(need('abc', 'abc', 'bc', 1), 'null')
  t.is(need('abcde', 'abcde', 'abcd'), 'null')
  t.regex(need('abc', 'a', 'a'), /only copy/)
  t.regex(need('abc', 'abc', 'ab'), /no majority, because it lacks c/)
  t.regex(need('ab', 'abc', 'abc'), /no majority, because it lacks c/)
  t.regex(need('abd', 'ab', 'ab'), /has yet to take the free place/)
  t.regex(need('abc', 'abc', 'abc', 1), /no node can take the place/)
})

test('a member with the data of another cluster is refused, and does not keep the others from starting', (t) => {
  const member = (cluster: string, ids: string) => ({
    cluster,
    asked: ids[0]!,
    list: [...ids].map((ID) => ({ ID, name: ID, peerURLs: [] }))
  })
  const [right, stray] = [member('1', 'abc'), member('2', 'x')]
  const alone = { cluster: '2', id: 'x', isAlone: true }
  t.regex(foreignData(alone, '1', [])!, /this node belongs to 1/)
  t.regex(foreignData(alone, undefined, [right, null])!, /than that of a, b, c/)
  t.regex(
    foreignData({ ...alone, cluster: '1' }, '1', [member('1', 'b')])!,
    /than that of b/,
    'two members were rescued'
  )
  t.is(foreignData({ cluster: '1', id: 'a', isAlone: false }, '1', [stray, null]), null)
})

test('a repeated leave says that etcd still needs the node, until its member is removed', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const { membership, log } = await cluster.node(1)
  const members = { cluster: '7', list: ['stays', 'left'].map((name) => ({ name, clientURLs: [`http://${name}:1`] })) }
  const readMembers = async () => members as never
  membership.departureOf = (name) => departureOf(name, log.state, { readMembers } as never, readMembers)
  t.regex(JSON.stringify(await cluster.settle(membership.leave('left'))), /not now.*etcd still needs its member/)
  members.list.pop()
  t.like(await cluster.settle(membership.leave('left')), { refused: 'unknown' })
})
