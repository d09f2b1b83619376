// Asks every node of a Redis-compatible store whether it lives, how much memory it uses, and whether it is safe. The protocol has no common way to ask for the lag.

import type { StoreMember } from '../common/port.ts'
import { type Connection, CredentialsRefused } from './connection.ts'
import { unsafeSettings } from './unsafe.ts'
import type { RedisAddress } from './url.ts'

/** Only a new connection shows that the password has changed, or that a name leads to another server. */
export const ROUNDS_PER_CONNECTION = 5
const SILENT = { role: 'unknown', lag: null, usedBytes: null, quotaBytes: null } as const

export class RedisSurvey {
  readonly #connect: (node: string) => Promise<Connection>
  readonly #connections = new Map<string, Connection>()
  readonly #address: RedisAddress
  /** Each refusal would add to the server's log of denied commands. */
  readonly #withoutConfig = new WeakSet<Connection>()
  /** Why the login that should have replaced a connection was refused. */
  readonly #refusals = new WeakMap<Connection, string>()
  readonly #isCluster: boolean
  #rounds = 0
  #isClosed = false

  /** @param isCluster INFO does not tell, because RedisRaft reports `cluster_enabled:1` too */
  constructor(connect: (node: string) => Promise<Connection>, address: RedisAddress, isCluster: boolean) {
    this.#isCluster = isCluster
    this.#address = address
    this.#connect = connect
  }

  /** @param shards the nodes of each shard */
  members(shards: readonly (readonly string[])[], leads: (node: string) => boolean): Promise<StoreMember[][]> {
    this.#rounds++
    for (const node of this.#connections.keys()) if (!shards.flat().includes(node)) this.#drop(node)
    return Promise.all(
      shards.map(async (nodes) => {
        const members = (await Promise.all(nodes.map((node) => this.#ask(node, leads(node))))).flat()
        // A replica that has just failed may be in both lists.
        return [...new Map(members.map((member) => [member.name, member])).values()]
      })
    )
  }

  /** The node, and the failed replicas of a leader. */
  async #ask(node: string, leads: boolean): Promise<StoreMember[]> {
    const about = { name: node, address: node, lag: null }
    try {
      const connection = await this.#connectionTo(node)
      const info = String(await connection.sendOptional(['INFO']))
      const bytes = (field: string) => Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(info)?.[1]) || null
      const config = /^aof_enabled:/m.test(info) ? await this.#configOf(connection) : null
      const refusedLogin = this.#refusals.get(connection)
      const { validity } = connection
      const member: StoreMember = {
        ...about,
        role: leads ? 'leader' : 'follower',
        trouble: null,
        usedBytes: bytes('used_memory'),
        quotaBytes: bytes('maxmemory'),
        unsafe: unsafeSettings(info, config, this.#address.isDurable),
        ...evictableIn(info),
        ...validity,
        ...(refusedLogin && { refusedLogin }),
        ...(this.#isCluster && { servesAlone: true })
      }
      const nodes = this.#isCluster && leads ? await connection.sendOptional(['CLUSTER', 'NODES']) : ''
      return [member, ...failedReplicasIn(String(nodes))]
    } catch (error) {
      this.#drop(node)
      const trouble = (error as Error).message
      return [{ ...about, ...SILENT, trouble, ...(error instanceof CredentialsRefused && { refusedLogin: trouble }) }]
    }
  }

  async #configOf(connection: Connection): Promise<unknown> {
    if (this.#withoutConfig.has(connection)) return null
    const config = await connection.sendOptional(['CONFIG', 'GET', '*appendfsync*'])
    if (config === null) this.#withoutConfig.add(connection)
    return config
  }

  async #connectionTo(node: string): Promise<Connection> {
    const known = this.#connections.get(node)
    if (known?.up && this.#rounds % ROUNDS_PER_CONNECTION !== 0) return known
    let connection: Connection | undefined
    try {
      connection = await this.#connect(node)
      await connection.ping()
    } catch (error) {
      connection?.drop('closed')
      if (!known?.up) throw error
      if (error instanceof CredentialsRefused) this.#refusals.set(known, error.message)
      return known
    }
    if (known?.up && this.#withoutConfig.has(known)) this.#withoutConfig.add(connection)
    this.#drop(node)
    this.#connections.set(node, connection)
    if (this.#isClosed) this.close()
    return connection
  }

  #drop(node: string): void {
    this.#connections.get(node)?.drop('closed')
    this.#connections.delete(node)
  }

  close(): void {
    this.#isClosed = true
    for (const node of this.#connections.keys()) this.#drop(node)
  }
}

/** Redis tells only how many keys expire, and not their size. As it evicts them, the estimate falls to 0. */
function evictableIn(info: string): Pick<StoreMember, 'evictableBytes'> {
  const sum = (pattern: RegExp) => [...info.matchAll(pattern)].reduce((total, [, n]) => total + Number(n), 0)
  const expiring = sum(/,expires=(\d+)/g)
  if (expiring === 0 || !/^maxmemory_policy:(volatile|allkeys)/m.test(info)) return {}
  return { evictableBytes: Math.floor((sum(/^used_memory_dataset:(\d+)/gm) * expiring) / sum(/:keys=(\d+)/g)) }
}

/** CLUSTER SLOTS leaves them out. A line of CLUSTER NODES begins with id, address, flags, and the id of the leader. */
function failedReplicasIn(nodes: string): StoreMember[] {
  const lines = nodes.split('\n').map((line) => line.split(' '))
  const [own] = lines.find(([, , flags]) => flags?.includes('myself')) ?? []
  return lines.flatMap(([, at = '', flags = '', leader]) => {
    const address = at.split('@')[0]!
    const hasFailed = leader === own && flags.split(',').includes('fail')
    return hasFailed ? { ...SILENT, name: address, address, trouble: 'its cluster reports it as failed' } : []
  })
}
