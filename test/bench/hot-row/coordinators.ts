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

const oneProcess =
  (...options: string[]) =>
  async () => [await ours(DATA, { options }).start()]

export const COORDINATORS = {
  seata: { what: 'Seata, file mode', start: async (seata) => [await seata()] },
  front: {
    what: 'the same behind a gateway',
    async start(seata) {
      const { host, port } = await seata()
      return [await startGateway(['--upstream', `java:file://${host}:${port}`])]
    }
  },
  off: { what: 'fastify-seata without load control', start: oneProcess('--load-control=false') },
  ours: { what: 'fastify-seata', start: oneProcess() },
  queue: { what: 'fastify-seata with `--lock-wait 200`', start: oneProcess('--lock-wait', '200') },
  two: {
    what: 'fastify-seata, two peers on Redis',
    async start() {
      const redis = await RedisServer.start()
      started.add(redis.pid!)
      const side = ours(DATA, { kv: `redis://127.0.0.1:${redis.port}?reads=linearizable`, options: ['--peers'] })
      const [first, second] = [await side.start(), await side.start()]
      const stop = async () => {
        await second.stop()
        await redis.end()
        started.delete(redis.pid!)
      }
      return [first, { ...second, stop }]
    }
  }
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
