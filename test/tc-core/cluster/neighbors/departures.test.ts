// Which gateways a node takes for lost.
import test from 'ava'
import { Departures, LOST_MS, MAX_DEPARTURES } from '../../../../tc-core/cluster/neighbors/departures.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

test('a gateway that freezes or dies is lost until it is back or replaced, and one that stops is not', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const node = await cluster.node(1)
  const start = async (name: string, host = name) => {
    const gateway = await cluster.gatewayTo([1], { name })
    gateway.links.announce('balancer:1', 'balancer:2', `${host}:2`)
    await cluster.advance(100)
    return gateway
  }
  const lost = async () => {
    await cluster.advance(4_000)
    return node.gatewaysSeen.lost.map(({ address }) => address)
  }
  const [frozen, killed, stopped] = [await start('frozen'), await start('killed'), await start('stopped')]
  stopped.links.withdraw()
  stopped.links.close()
  killed.machine.kill()
  frozen.machine.pause()
  t.deepEqual(await lost(), ['killed:2', 'frozen:2'])
  frozen.machine.resume()
  await start('renamed', 'stopped')
  t.deepEqual(await lost(), ['killed:2'])
  const last = await start('new')
  t.deepEqual(await lost(), [])

  const leave = async () => (await Promise.all([node.membership.leave('new'), cluster.advance(1_000)]))[0]
  t.like(await leave(), { refused: 'unknown' }, 'a running gateway cannot be dismissed')
  last.machine.kill()
  t.deepEqual(await lost(), ['new:2'])
  t.like(await leave(), { role: 'gone' })
  t.deepEqual(await lost(), [])
  t.true(node.gatewaysSeen.fine.includes('new'), 'this overrules the other nodes')
})

test('departures are limited in number and time', (t) => {
  let now = 0
  const departures = new Departures({ steady: () => now })
  for (let n = 0; n <= MAX_DEPARTURES; n++)
    departures.left(`g${n}`, { name: '', transaction: '', control: 'a:1' }, true)
  t.is(departures.seen([]).lost.length, MAX_DEPARTURES)
  now = LOST_MS
  t.deepEqual(departures.seen([]), { lost: [], fine: [] })
})
