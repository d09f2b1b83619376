// A database behind one address, whose primary is replaced by a replica that lacks the newest writes.
import { once } from 'node:events'
import { type AddressInfo, createServer, connect as dial, type Socket } from 'node:net'
import type { ExecutionContext } from 'ava'
import { eventually } from '../support/eventually.ts'
import { type Product, runSql, SqlServer } from '../support/sql-server.ts'

/** An address that leads to one server after the other, like a name in DNS. */
export async function movingAddress(t: ExecutionContext, target: number) {
  const sockets: Socket[] = []
  const server = createServer({ noDelay: true }, (near) => {
    const far = dial({ host: '127.0.0.1', port: target, noDelay: true })
    sockets.push(
      near.on('error', () => far.destroy()),
      far.on('error', () => near.destroy())
    )
    near.pipe(far).pipe(near)
  })
  const moveTo = (port: number) => {
    target = port
    for (const socket of sockets.splice(0)) socket.destroy()
  }
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close() && moveTo(target))
  return { port: (server.address() as AddressInfo).port, moveTo }
}

export class FailingOver {
  readonly url: string
  readonly #t: ExecutionContext
  readonly #moveTo: (port: number) => void
  #primary: SqlServer
  #marks = 0

  private constructor(t: ExecutionContext, primary: SqlServer, address: Awaited<ReturnType<typeof movingAddress>>) {
    this.#t = t
    this.#primary = primary
    this.#moveTo = address.moveTo
    this.url = primary.url('seata').replace(`:${primary.port}`, `:${address.port}`)
  }

  static async start(t: ExecutionContext, product: Product): Promise<FailingOver> {
    const primary = await SqlServer.start(t, product)
    await primary.createDatabase('seata')
    return new FailingOver(t, primary, await movingAddress(t, primary.port))
  }

  get primaryPort(): number {
    return this.#primary.port
  }

  /** Starts a replica that has all writes so far, and gets no more. The result kills the primary, and promotes it. */
  async lag(): Promise<(meanwhile?: () => Promise<unknown>) => Promise<void>> {
    const primary = this.#primary
    const replica = await primary.replica(this.#t)
    const isPostgres = primary.dialect === 'postgres'
    const mark = `mark${++this.#marks}`
    await runSql(primary.url('seata'), `CREATE TABLE ${mark} (n int)`)
    await eventually(
      () => runSql(replica.url('seata'), `SELECT n FROM ${mark}`).then(Boolean, () => false),
      'the replica'
    )
    await (isPostgres ? replica.set('primary_conninfo', '') : replica.sql('STOP REPLICA'))
    if (isPostgres) await eventually(async () => (await replica.sql('SELECT 1 FROM pg_stat_wal_receiver')).length === 0)
    return async (meanwhile) => {
      await primary.kill()
      await meanwhile?.()
      await replica.sql(isPostgres ? 'SELECT pg_promote()' : 'SET GLOBAL read_only = 0')
      this.#primary = replica
      this.#moveTo(replica.port)
    }
  }
}
