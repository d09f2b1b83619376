// The replicas of replica-app.ts on one database, and buyers that never retry.
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { runSql } from '../support/databases.ts'
import { eventually } from '../support/eventually.ts'
import { NodeProgram } from '../support/processes.ts'
import { type Peer, Peers } from './peers.ts'

export const THIS_VERSION = join(import.meta.dirname, '../..')

export class Replicas extends Peers {
  readonly url: string
  readonly #t: ExecutionContext
  /** What the table `notes` must have in the end. */
  readonly #expected: string[] = []
  #orders = 0

  constructor(t: ExecutionContext, url: string) {
    super(t, url)
    this.#t = t
    this.url = url
  }

  /** Creates the tables and triggers as the version in `checkout` does. */
  async migrate(checkout: string): Promise<void> {
    const { url } = this
    const { atSql, tablesSql } = await import(join(checkout, 'plugin/client/index.ts'))
    const pool: any = url.startsWith('mysql') ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
    await pool.query('CREATE TABLE IF NOT EXISTS notes (id CHAR(36) PRIMARY KEY, number INT, what VARCHAR(20))')
    for (const sql of [...tablesSql(url.split(':')[0]), ...(await atSql(pool, ['notes']))]) await pool.query(sql)
    await pool.end()
  }

  startReplica(checkout = THIS_VERSION, env = {}): Promise<Peer> {
    return this.add(new NodeProgram(this.#t, ['test/e2e/replica-app.ts', checkout, this.url], env))
  }

  post({ url }: Peer, id: number, end: string): Promise<Response> {
    return fetch(`${url}/orders/${id}/${end}`, { method: 'POST', headers: { 'idempotency-key': `${id}` } })
  }

  async order(peer: Peer, isPaid = true): Promise<void> {
    const id = ++this.#orders
    const response = await this.post(peer, id, isPaid ? 'pay' : 'refuse')
    this.#t.is(response.status, isPaid ? 200 : 402, await response.text())
    for (const what of isPaid ? ['ordered', 'paid', 'confirmed'] : ['refunded']) this.#expected.push(`${id} ${what}`)
  }

  /** Begins an order that never ends, and that somebody will roll back. Resolves with its XID. */
  async hang(peer: Peer): Promise<string> {
    this.post(peer, ++this.#orders, 'hang').catch(() => {})
    this.#expected.push(`${this.#orders} refunded`)
    return (await peer.process.line(/hangs in (\S+)\./))[1]!
  }

  /** Replaces each replica under load. Like a load balancer, this takes a replica out before it stops it. */
  async deploy(checkout: string): Promise<void> {
    let isDone = false
    const underWay = new Map<Promise<void>, Peer>()
    const leaving = new Set<Peer>()
    const buy = async () => {
      while (!isDone) {
        const open = this.all.filter((peer) => !leaving.has(peer))
        const peer = open[this.#orders % open.length]!
        const order = this.order(peer, this.#orders % 5 > 0)
        underWay.set(order, peer)
        await order.finally(() => underWay.delete(order))
      }
    }
    const more = (count = this.#orders + 20) => eventually(() => this.#orders >= count, 'more orders')
    const replace = async () => {
      for (const old of [...this.all]) {
        await this.startReplica(checkout)
        await more()
        leaving.add(old)
        await Promise.all([...underWay].flatMap(([order, peer]) => (peer === old ? order : [])))
        await this.end('SIGTERM', old)
      }
      await more()
    }
    await Promise.all([buy(), buy(), buy(), replace().finally(() => (isDone = true))])
  }

  /** Messages may be sent twice. */
  async notes(): Promise<string[]> {
    const sql = `SELECT number, what FROM notes WHERE what <> 'confirmed' UNION ALL SELECT DISTINCT number, what FROM notes WHERE what = 'confirmed'`
    return (await runSql(this.url, sql)).map(({ number, what }) => `${number} ${what}`).sort()
  }

  async conclude(): Promise<void> {
    await this.empty()
    await fetch(`${this.all[0]!.url}/retry`, { method: 'POST' })
    await eventually(async () => (await this.notes()).length >= this.#expected.length, 'the last message')
    this.#t.deepEqual(await this.notes(), this.#expected.sort())
    this.#t.log(`${this.#orders} orders`)
  }
}
