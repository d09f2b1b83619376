// Where nodes with their own etcd listen, and which options are refused.
import { networkInterfaces } from 'node:os'
import test from 'ava'
import { configure } from '../../../plugin/config/config.ts'
import { findTopology, withListenAddress } from '../../../plugin/managed-etcd/topology.ts'

const nodeWith = (given: object) => configure({ kv: 'etcd:./data', ...given }, 'node')

async function placed(given: object) {
  const config = nodeWith(given)
  const topology = await findTopology(config)
  const { host, link } = withListenAddress(topology, config)
  return { ...topology, host, link }
}

test('nodes on one machine find themselves by the port of their link, and agree on the list', async (t) => {
  const join = '127.0.0.1:9092,127.0.0.1:9091'
  const first = await placed({ join })
  const second = await placed({ join, link: '127.0.0.1:9092' })
  t.deepEqual(first.own, { link: '127.0.0.1:9091', client: '127.0.0.1:10091', peer: '127.0.0.1:11091' })
  t.deepEqual(second.own, { link: '127.0.0.1:9092', client: '127.0.0.1:10092', peer: '127.0.0.1:11092' })
  t.deepEqual(first.others, [second.own])
  t.true(first.isShared, 'their names need the port')
  t.deepEqual(first.founders, ['127.0.0.1:9091', '127.0.0.1:9092'])
  t.deepEqual(second.founders, first.founders)
})

test('a node listens on its own address in the list, unless it is told otherwise', async (t) => {
  const own = Object.values(networkInterfaces()).flatMap((list) => list ?? [])
  const outside = own.find(({ family, internal }) => family === 'IPv4' && !internal)?.address ?? '127.0.0.1'
  const join = `${outside},203.0.113.1,203.0.113.2`
  const { ip, host, link, isShared } = await placed({ join })
  t.false(isShared)
  t.deepEqual({ ip, host, link }, { ip: outside, host: outside, link: `${outside}:9091` })
  const told = await placed({ join, host: '127.0.0.1', link: '0.0.0.0:9091' })
  t.is(told.host, '127.0.0.1')
  t.is(told.link, '0.0.0.0:9091')
  t.is(told.own.link, `${outside}:9091`)
})

test('without a list a node is alone, and a node that is not in the list can only join', async (t) => {
  const { ip, founders, others } = await placed({})
  t.deepEqual({ ip, founders, others }, { ip: '127.0.0.1', founders: ['127.0.0.1:9091'], others: [] })
  const fourth = await placed({ join: '127.0.0.1:9091,127.0.0.1:9092', link: '127.0.0.1:9094' })
  t.deepEqual(fourth.founders, [])
  t.is(fourth.others.length, 2)
})

test('--etcd-port sets the ports of all members', async (t) => {
  const { own, others } = await placed({ join: '127.0.0.1,203.0.113.1', etcdPort: 2379 })
  t.deepEqual([own.client, own.peer], ['127.0.0.1:2379', '127.0.0.1:2380'])
  t.deepEqual([others[0]!.client, others[0]!.peer], ['203.0.113.1:2379', '203.0.113.1:2380'])
})

test('options that cannot work are refused with the reason', (t) => {
  const refused = (run: () => unknown, message: RegExp) => t.throws(run, { code: 'SEATA_OPTION_INVALID', message })
  refused(() => configure({ kv: 'etcd:./data' }, 'start'), /for nodes only: a single process keeps its data in sqlite/)
  refused(() => configure({ kv: 'etcd:./data' }, 'plugin'), /for nodes only/)
  refused(() => configure({ kv: 'etcd:h1:2379' }, 'node'), /kv is "etcd:h1:2379", but must be/)
  refused(() => configure({ kv: 'etcd://h1:2379', join: 'h1' }, 'node'), /join is for the store etcd:DIR only/)
  refused(() => nodeWith({ link: '127.0.0.1:0' }), /link needs a certain port/)
  refused(() => nodeWith({ link: '127.0.0.1:64000' }), /no room for the ports of etcd above it/)
  t.notThrows(() => nodeWith({ link: '127.0.0.1:64000', etcdPort: 2379 }))
})
