// Our cluster as a side of the bench: nodes and one gateway as processes, over a store that is started for it and counted with it.
import { EtcdServers } from '../kv/etcd.ts'
import { type Server, type Side, startGateway, startNode } from './servers.ts'

const NODES = 3
const NODE = ['plugin/cli.ts', 'node', '--link', '127.0.0.1:0', '--http-port', '0']

/** @param cwd the checkout that it runs from; default: this one */
export function ourCluster(cwd?: string): Side {
  return {
    name: 'cluster',
    what: 'fastify-seata, three nodes and a gateway on three members of etcd',
    async start() {
      const kv = await EtcdServers.start()
      const killStore = () => kv.pids.forEach(kill)
      process.once('exit', killStore)
      const started: Server[] = []
      for (let i = 1; i <= NODES; i++) {
        started.push(await startNode(`n${i}`, [...NODE, '--name', `n${i}`, '--kv', kv.url], null, {}, cwd))
      }
      const links = started.map(({ host, port }) => `${host}:${port}`).join(',')
      const front = await startGateway(['--nodes', links], cwd)
      const nodePids = started.flatMap(({ pids }) => pids)
      return {
        ...front,
        healthPorts: [...front.healthPorts, ...started.flatMap(({ healthPorts }) => healthPorts)],
        pids: [...kv.pids, ...nodePids, ...front.pids],
        roles: { gateway: front.pids, nodes: nodePids, store: kv.pids },
        async stop() {
          await front.stop()
          await Promise.all(started.map((node) => node.stop()))
          await kv.stop()
          process.off('exit', killStore)
        }
      }
    }
  }
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch {
    // It has ended before.
  }
}
