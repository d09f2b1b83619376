// Two peers on the MariaDB that the Java server has in db mode. The clients use the second, so their requests take the longer way to the leader.
import { DIRECTLY, STORES } from './peer-side.ts'
import { makeDir, ours, removeDir, type Side } from './servers.ts'

/** @param cwd the checkout that they run from; default: this one */
export function oursOnMariaDb(root: string, way = DIRECTLY, cwd?: string): Side {
  const name = 'mariadb'
  return {
    name,
    what: 'fastify-seata, two peers with one MariaDB, which flushes every commit',
    async start() {
      const dir = makeDir(root, name)
      const store = await STORES.db!(dir)
      const side = ours(root, { name, cwd, kv: `mysql://root@127.0.0.1:${await way(store.port)}/seata` })
      const [first, second] = [await side.start(), await side.start()]
      const pids = [...first.pids, ...second.pids]
      return {
        ...second,
        healthPorts: [],
        pids: [...pids, store.pid],
        roles: { server: pids, store: [store.pid] },
        async stop() {
          await Promise.all([first.stop(), second.stop()])
          await store.end()
          removeDir(dir)
        }
      }
    }
  }
}
