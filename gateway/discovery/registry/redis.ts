// Redis: a key that expires after five seconds, a field in a hash for Java clients up to 1.4.2, and a message to the
// clients when the gateway comes and goes.
import { Connection } from '../../../tc-core/storage/redis/connection.ts'
import { type Entry, REQUEST_TIMEOUT_MS, type Registry, type RegistryUrl, seataAddress } from './registry.ts'

const LIFE_S = '5'
/** Tells our entries from those of Seata's servers. */
const OWNER = 'fastify-seata'
const PERIOD_MS = 2_000
const LIMITS = { connectMs: 2 * REQUEST_TIMEOUT_MS, commandMs: REQUEST_TIMEOUT_MS }

const channelOf = ({ options }: RegistryUrl) => `registry.redis.${options.cluster}`

export function openRedis(url: RegistryUrl, { transaction }: Entry): Registry {
  const channel = channelOf(url)
  const ownAddress = seataAddress(transaction)
  const keyOf = (address: string) => `${channel}_${address}`
  let connection: Connection | null = null

  /**
   * Clients cut the message at the dash, so a host name with one cannot be announced. They find its key within two
   * seconds.
   */
  async function tell(change: 'register' | 'unregister', address = ownAddress): Promise<void> {
    if (!address.includes('-')) await connection?.send(['PUBLISH', channel, `${address}-${change}`])
  }

  /**
   * Runs a command on the hash. A server without hashes, or a user without the right to this one, is no error, because
   * all newer clients still find the gateway.
   */
  async function onHash(command: string, ...args: string[]): Promise<unknown> {
    try {
      return await connection?.send([command, channel, ...args])
    } catch (error) {
      if (!/NOPERM|unknown command/i.test((error as Error).message)) throw error
      return null
    }
  }

  /** Fields do not expire, so each gateway removes those of gateways that have crashed. */
  async function sweep(redis: Connection): Promise<void> {
    for (const address of (((await onHash('HKEYS')) ?? []) as unknown[]).map(String)) {
      if (address === ownAddress || (await redis.send(['EXISTS', keyOf(address)])) !== 0) continue
      if (String(await onHash('HGET', address)) !== OWNER) continue
      // In this order, a gateway that was only slow misses its field after the message, and announces itself again.
      await tell('unregister', address)
      await onHash('HDEL', address)
    }
  }

  return {
    period: PERIOD_MS,
    async keep() {
      const isNew = !connection?.up
      if (!connection?.up) connection = await connect(url)
      await connection.send(['SET', keyOf(ownAddress), OWNER, 'EX', LIFE_S]).catch((error: Error) => {
        // Reconnect, because after a failover the old server stays connected, while the host name leads to the new one.
        connection?.drop(error.message)
        throw error
      })
      const isAdded = (await onHash('HSET', ownAddress, OWNER)) === 1
      if (isNew || isAdded) await tell('register')
      await sweep(connection)
    },
    async remove() {
      try {
        await connection?.send(['DEL', keyOf(ownAddress)])
        await onHash('HDEL', ownAddress)
        await tell('unregister')
      } finally {
        connection?.drop('the gateway stops')
      }
    }
  }
}

export async function listedInRedis(url: RegistryUrl): Promise<string[]> {
  const prefix = `${channelOf(url)}_`
  const redis = await connect(url)
  const found = new Set<string>()
  try {
    let cursor = '0'
    do {
      const [next, keys] = (await redis.send(['SCAN', cursor, 'MATCH', `${prefix}*`, 'COUNT', '10000'])) as [
        unknown,
        unknown[]
      ]
      for (const key of keys) found.add(String(key).slice(prefix.length))
      cursor = String(next)
    } while (cursor !== '0')
    return [...found]
  } finally {
    redis.drop('the list is complete')
  }
}

async function connect({ servers, tls, username, password, path }: RegistryUrl): Promise<Connection> {
  const login = { username: username || undefined, password: password || undefined, tls: tls ? {} : null }
  const opened = await Connection.open(seataAddress(servers[0]!), login, LIMITS)
  try {
    if (Number(path) > 0) await opened.send(['SELECT', path])
  } catch (error) {
    opened.drop('the database cannot be selected')
    throw error
  }
  return opened
}
