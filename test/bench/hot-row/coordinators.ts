// The coordinators of the sale, and a relay that lets one warm client use each of them in turn.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { RedisServer } from '../../kv/redis-server.ts'
import { DATA, ours, type Server, started, startGateway } from '../servers.ts'

interface Coordinator {
  readonly what: string
  /** @param seata starts Seata's server, or returns the one that runs */
  start(seata: () => Promise<Server>): Promise<Server[]>
}

/** The names of the transactions that have load control, with a number and without one. */
export const LIMITED = 'sale'
export const SEARCHED = 'search'
const ON = ['--load-control', `${LIMITED}=1,${SEARCHED}`]

const oneProcess =
  (...options: string[]) =>
  async () => [await ours(DATA, { options: [...ON, ...options] }).start()]

const twoPeers =
  (...options: string[]) =>
  async () => {
    const redis = await RedisServer.start()
    started.add(redis.pid!)
    const kv = `redis://127.0.0.1:${redis.port}?reads=linearizable`
    const side = ours(DATA, { kv, options: ['--peers', ...ON, ...options] })
    const [first, second] = [await side.start(), await side.start()]
    const stop = async () => {
      await second.stop()
      await redis.end()
      started.delete(redis.pid!)
    }
    return [first, { ...second, stop }]
  }

const gateways = (length: number) => async (seata: () => Promise<Server>) => {
  const { host, port } = await seata()
  return Promise.all(Array.from({ length }, () => startGateway(['--upstream', `java:file://${host}:${port}`, ...ON])))
}

export const COORDINATORS = {
  ours: { what: 'one process', start: oneProcess() },
  seata: { what: 'Seata, file mode', start: async (seata) => [await seata()] },
  two: { what: 'two peers on Redis, one fragment', start: twoPeers() },
  queue: { what: 'one process, `--lock-wait 200`', start: oneProcess('--lock-wait', '200') },
  front: { what: 'Seata behind a gateway', start: gateways(1) },
  split: {
    what: 'two peers on Redis, two fragments',
    start: twoPeers('--fragments', '2', '--begin-affinity', 'none')
  },
  fronts: { what: 'Seata behind two gateways', start: gateways(2) }
} satisfies Record<string, Coordinator>

/** It has two addresses. No XID names them, so clients spread even the requests of one transaction over both. */
export async function startRelay() {
  let targets: readonly Server[] = []
  const sockets: Socket[] = []
  const listen = async (index: number) => {
    const server = createServer({ noDelay: true }, (client) => {
      const { host, port } = targets[index % targets.length]!
      const upstream = connect({ host, port, noDelay: true })
      client.on('error', () => upstream.destroy()).pipe(upstream)
      upstream.on('error', () => client.destroy()).pipe(client)
      sockets.push(client, upstream)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return `127.0.0.1:${(server.address() as AddressInfo).port}`
  }
  return {
    addresses: await Promise.all([0, 1].map(listen)),
    use(servers: readonly Server[]) {
      targets = servers
      for (const socket of sockets.splice(0)) socket.destroy()
    }
  }
}
