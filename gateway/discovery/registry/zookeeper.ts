// ZooKeeper: an ephemeral node, which lives as long as the session of the gateway.
import { type Entry, type Registry, type RegistryUrl, seataAddress } from './registry.ts'
import { NO_SESSION, NODE_EXISTS, ZooKeeperConnection, ZooKeeperError } from './zookeeper-connection.ts'

/** A third of the session's timeout. */
const PERIOD_MS = 2_000

export function openZooKeeper(url: RegistryUrl, { transaction }: Entry): Registry {
  const { tls, username, password } = url
  const parents = parentsOf(url)
  const node = `/${parents.join('/')}/${seataAddress(transaction)}`
  const servers = [...url.servers]
  let connection: ZooKeeperConnection | null = null
  /** Kept after a lost connection, so that clients notice nothing. */
  let session = NO_SESSION
  let wasWritten = false

  async function connected(): Promise<ZooKeeperConnection> {
    const opened = await ZooKeeperConnection.open(servers[0]!, tls, session)
    session = opened.session
    connection = opened
    if (username !== '') await opened.login(username, password)
    return opened
  }

  async function write(to: ZooKeeperConnection): Promise<void> {
    const owner = await to.ownerOf(node)
    // Once we have written the node, another owner is a second gateway with the same address, and keeps it.
    if (owner === session.id || (owner !== null && wasWritten)) return
    // Before that, another owner is an earlier process, and the node would disappear with its session.
    if (owner !== null) await to.delete(node)
    for (let depth = 1; depth <= parents.length; depth++)
      await createParent(to, `/${parents.slice(0, depth).join('/')}`)
    await to.create(node, 'true', true)
    wasWritten = true
  }

  /** Runs a step. After a failure the next server is asked. */
  async function run(step: () => Promise<void>): Promise<void> {
    const server = servers[0]!
    try {
      await step()
    } catch (error) {
      connection?.close()
      connection = null
      servers.push(servers.shift()!)
      throw new Error(`${seataAddress(server)}: ${(error as Error).message}`, { cause: error })
    }
  }

  return {
    period: PERIOD_MS,
    keep: () => run(async () => write(connection ?? (await connected()))),
    remove: () => run(async () => connection?.end())
  }
}

export async function listedInZooKeeper(url: RegistryUrl): Promise<string[]> {
  const lists = url.servers.map(async (server) => {
    const connection = await ZooKeeperConnection.open(server, url.tls, NO_SESSION)
    try {
      if (url.username !== '') await connection.login(url.username, url.password)
      return await connection.childrenOf(`/${parentsOf(url).join('/')}`)
    } finally {
      await connection.end().catch(() => connection.close())
    }
  })
  return Promise.any(lists).catch(({ errors }: AggregateError) => Promise.reject(errors[0]))
}

function parentsOf({ path, options }: RegistryUrl): string[] {
  return [...path.split('/').filter((part) => part !== ''), 'registry', 'zk', options.cluster!]
}

async function createParent(to: ZooKeeperConnection, path: string): Promise<void> {
  try {
    if ((await to.ownerOf(path)) === null) await to.create(path, '', false)
  } catch (error) {
    if (!(error instanceof ZooKeeperError) || error.code !== NODE_EXISTS) throw error // another gateway was faster
  }
}
