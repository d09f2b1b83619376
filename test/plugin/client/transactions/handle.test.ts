// `transaction.bind`. xa/queue-cases.ts has it with real pools and ORMs.
import test from 'ava'
import { sharedCoordinator, startCallee, startSeata } from '../routes/service.ts'

const server = sharedCoordinator()

test('each call through a handle runs in its transaction, whichever transaction makes it', async (t) => {
  const { origin, requests } = await startCallee(t)
  const seata = await startSeata(t, server(), { propagateTo: [origin] })
  const where = () => seata.current()?.xid
  class Connection {
    #isOpen = true
    query = where
    release = () => this.#isOpen
    owns(other: Connection) {
      return #isOpen in other
    }
  }
  const orm = {
    models: { [Symbol.toStringTag]: 'Models', order: { find: where } },
    // biome-ignore lint/suspicious/noThenProperty: the lazy query of an ORM
    select: () => ({ then: (resolve: (xid: unknown) => void) => resolve(where()) }),
    connect: async () => new Connection(),
    findAll: async () => [{ save: where }, { save: where }],
    async *stream() {
      yield where()
    },
    Record: class {
      save = where
    }
  }
  await seata.transaction({}, async (own) => {
    const [db, call] = [own.bind(orm), own.bind(fetch)]
    await seata.transaction({ propagation: 'requiresNew' }, async (other) => {
      const connection = await db.connect()
      await call(origin)
      const seen = [
        db.models.order.find(),
        await db.select(),
        connection.query(),
        ...(await db.findAll()).map((one) => one.save()),
        ...(await Array.fromAsync(db.stream())),
        new db.Record().save(),
        requests[0]!.headers.tx_xid
      ]
      t.deepEqual(seen, Array(8).fill(own.xid))
      t.true(connection instanceof Connection && connection.owns(connection))
      t.is(where(), other.xid)
    })
  })
})

test('data passes a handle as it is', async (t) => {
  const seata = await startSeata(t, server())
  const data = [{ id: 1 }, [1], new Date(), Buffer.from('a'), new Map(), new Response(), null, 'text']
  const frozen = Object.freeze({
    settings: { limit: 1 },
    now: (at: number) => data[at],
    later: async (at: number) => data[at]
  })
  await seata.transaction({}, async (transaction) => {
    const db = transaction.bind({ ...frozen })
    for (const [at, value] of data.entries()) t.true(db.now(at) === value && (await db.later(at)) === value)
    t.is(transaction.bind(frozen).settings.limit, 1)
    t.throws(() => transaction.bind(undefined as never), { code: 'SEATA_OPTION_INVALID' })
  })
})

test('a handle of a transaction that has failed refuses its calls, also inside another', async (t) => {
  const { origin, requests } = await startCallee(t)
  const seata = await startSeata(t, server(), { propagateTo: [origin] })
  let call = fetch
  await t.throwsAsync(
    seata.transaction({}, (failed) => {
      call = failed.bind(fetch)
      failed.setRollbackOnly()
    })
  )
  const error = await seata.transaction({}, () => t.throwsAsync(call(origin)))
  t.like(error.cause, { code: 'SEATA_TRANSACTION_ENDED' })
  t.deepEqual(requests, [])
})
