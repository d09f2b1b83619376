// An episode with a service outside the peers, which knows all their addresses.
import { GlobalCommit } from '../../../tc-core/wire/messages/index.ts'
import { Breach } from '../../tc-core/core/judge.ts'
import type { Message } from '../client.ts'
import { KV_HOST } from '../kv.ts'
import { Machine } from '../machine.ts'
import { hostsOf, othersThan, separate } from './episodes.ts'
import { appOf, type Peer } from './peer.ts'
import type { Site } from './site.ts'

export async function outsideClients(site: Site): Promise<void> {
  const { world } = site
  const machine = new Machine(`service${++world.starts}`, '10.2.0.1', world.network, world.random)
  const added = site.start()
  await site.serves('before a service starts')
  await site.settles('before a service starts')
  // Links count after they have lasted for a while.
  await world.pause(2_500)
  const peer = world.random.pick([...site.peers])
  const others = othersThan(peer, site)
  const addresses = [peer, ...others].map(({ address }) => address)
  const service = appOf(site, machine, addresses, () => {})
  const soon = async <T>(what: string, work: Promise<T>): Promise<T> => {
    let isDone = false
    void work.then(() => (isDone = true))
    await world.within(15_000, 'for an outside client', () => (isDone ? [] : [what]))
    return work
  }
  const begin = async (): Promise<string> => (await service.begin(120_000)) ?? machine.sleep(100).then(begin)
  const commit = (xid: string) =>
    new Promise<Message | null>((then) =>
      service.connection.request({ type: GlobalCommit.code, xid, extraData: '' }, then)
    )
  const beginAt = ({ name, address }: Peer) => {
    addresses.fill(address)
    service.connection.reconnect()
    return soon(`${name} takes no clients`, begin())
  }

  // A commit that waits at a peer which is cut off must end at another one.
  const xid = await soon('no peer takes it', begin())
  const { dials } = peer.app!.connection
  const heal = separate(site, peer.machine.host, [KV_HOST, ...hostsOf(others)], false)
  await world.pause(world.random.below(4_000))
  const since = world.time.now
  const answer = await commit(xid)
  if (answer?.resultCode === 0) throw new Breach(`a waiting commit fails: ${answer.msg}`)
  if (world.time.now - since > 11_000 && service.connection.dials === 1)
    throw new Breach(`${peer.name} keeps its clients`)
  if (!(await soon('the commit does not end', service.end(xid, 'commit')))) throw new Breach('a repeated commit fails')
  await world.pause(500)
  if (peer.app!.connection.dials > dials) throw new Breach(`${peer.name} disconnects its own app`)
  heal()
  await site.serves('after a peer was cut off', 10_000)
  await site.settles('after a peer was cut off')
  await service.end(await beginAt(peer), 'commit')

  // A peer that stops still answers a request that is on its way.
  await service.end(await beginAt(added), 'commit')
  // Without the polling of `soon`, because a connection that has been silent for 100 ms may be closed.
  const last = await begin()
  addresses.fill(othersThan(added, site)[0]!.address)
  const [drained] = await Promise.all([commit(last), added.stop()])
  if (drained?.resultCode !== 1 && world.statementMs <= 20) throw new Breach(`${added.name} stops without draining`)
  await service.end(last, 'commit')
  machine.kill()
}
