// Which transaction a piece of work runs in.
import test from 'ava'
import type { Propagation, Transaction } from '../../../../plugin/client/index.ts'
import { turns } from '../../../support/eventually.ts'
import { scripted } from '../scripted-server.ts'

const XID = '10.0.0.1:8091:7'

/** Without a transaction, and in one. */
const MODES: Record<Propagation, [string, string]> = {
  required: ['new', 'joined'],
  requiresNew: ['new', 'new'],
  supports: ['none', 'joined'],
  notSupported: ['none', 'none'],
  mandatory: ['SEATA_NO_TRANSACTION', 'joined'],
  never: ['none', 'SEATA_IN_TRANSACTION']
}

test('the six modes, outside a transaction, in one of this process and in one of another', async (t) => {
  const { api, server } = await scripted(t)
  const attempt = (propagation: Propagation) => {
    const outer = api.current()
    const kindOf = async (given: Transaction | undefined) => {
      await turns(1)
      t.is(api.current(), given)
      if (!given) return 'none'
      t.is(given.isLauncher, given.xid !== outer?.xid)
      return given.isLauncher ? 'new' : 'joined'
    }
    return api
      .transaction({ propagation }, kindOf)
      .catch(({ code }) => code)
      .finally(() => t.is(api.current(), outer))
  }
  for (const [propagation, [alone, within]] of Object.entries(MODES) as [Propagation, string[]][]) {
    t.is(await attempt(propagation), alone, propagation)
    t.is(await api.transaction({}, () => attempt(propagation)), within, propagation)
    t.is(await api.join(XID, () => attempt(propagation)), within, propagation)
  }
  t.deepEqual([server.named('GlobalBegin').length, server.named('GlobalCommit').length], [10, 10])
})

test('a caught failure of joined work rolls the outer transaction back; one of a new transaction does not', async (t) => {
  const { api, server } = await scripted(t)
  const cause = new Error('inner')
  const around = (propagation: Propagation) =>
    api.transaction({}, () =>
      t.throwsAsync(
        api.transaction({ propagation }, () => Promise.reject(cause)),
        { is: cause }
      )
    )
  t.like(await t.throwsAsync(around('required')), { code: 'SEATA_ROLLED_BACK', cause })
  await around('requiresNew')
  const doomed = api.transaction({}, () => api.transaction({}, (inner) => inner.setRollbackOnly()))
  await t.throwsAsync(doomed, { code: 'SEATA_ROLLED_BACK' })
  const ends = server.names.filter((name) => name !== 'GlobalBegin')
  t.deepEqual(ends, ['GlobalRollback', 'GlobalRollback', 'GlobalCommit', 'GlobalRollback'])
})

test('the timeout of the outer transaction reaches joined work', async (t) => {
  const { api, clock } = await scripted(t)
  let signal!: AbortSignal
  const inner = (transaction: Transaction) => new Promise(() => (signal = transaction.signal))
  const result = api.transaction({ timeout: 100 }, () => api.transaction({}, inner))
  t.like(await t.throwsAsync(clock.run(result)), { code: 'SEATA_ROLLED_BACK', cause: { code: 'SEATA_TIMEOUT' } })
  t.true(signal.aborted)
})

test('a participant decides nothing, and does not claim a rollback', async (t) => {
  const { api, server } = await scripted(t)
  t.deepEqual(await api.join(XID, api.headers), { TX_XID: XID, 'Seata-Xid': XID, 'seata-writers': 'and-unknown' })
  t.deepEqual(api.headers(), {})
  await t.throwsAsync(
    api.join(XID, (transaction) => transaction.commit()),
    { code: 'SEATA_NOT_LAUNCHER' }
  )
  const error = await t.throwsAsync(api.join(XID, (transaction) => transaction.setRollbackOnly('why')))
  t.like(error, { code: 'SEATA_ROLLBACK_ONLY', xid: XID, cause: 'why', outcome: undefined })
  t.deepEqual(server.names, [])
  for (const xid of ['', '7', `${XID}\n`, `a'b:1:2`, `${'h'.repeat(125)}:1:2`, undefined, 7])
    await t.throwsAsync(
      api.join(xid as string, () => t.fail()),
      { code: 'SEATA_XID_INVALID' }
    )
  await api.join(`${'h'.repeat(124)}:1:2`, () => {})
  await api.join('2001:db8::1:8091:2612341069705662465', () => {})
})

test('a lazy query that is returned without await starts in its transaction', async (t) => {
  const { api } = await scripted(t)
  // biome-ignore lint/suspicious/noThenProperty: the queries of ORMs are such objects
  const lazy = () => ({ then: (resolve: (xid?: string) => void) => resolve(api.current()?.xid) }) as PromiseLike<string>
  t.regex(await api.transaction({}, lazy), /^127/)
  t.is(await api.join(XID, lazy), XID)
  t.is(await api.join(XID, () => api.transaction({ propagation: 'notSupported' }, lazy)), undefined as never)
})

test('200 concurrent pieces of work each see their own transaction, or none', async (t) => {
  const { api, server } = await scripted(t)
  const seen = await Promise.all(
    Array.from({ length: 200 }, (_, i) =>
      api.transaction({ propagation: i % 4 === 0 ? 'supports' : 'required' }, async (transaction) => {
        await turns(i % 3)
        t.is(api.headers().TX_XID, transaction?.xid)
        return transaction?.xid
      })
    )
  )
  t.is(new Set(seen).size, 151)
  // The begins leave in one write.
  t.true(server.peers[0]!.chunks < 10)
})

test('work that outlives a rollback or an unknown outcome throws, unless it asks for a new one', async (t) => {
  const { api, client } = await scripted(t)
  const gate = Promise.withResolvers<void>()
  const late = async () => {
    await gate.promise
    const ended = { code: 'SEATA_TRANSACTION_ENDED' }
    t.is(t.throws<any>(api.headers, ended).xid, api.current()!.xid)
    t.throws(() => client.transactions.assertWorking(), ended)
    await t.throwsAsync(
      client.transactions.place().transaction!.track(async () => t.fail()),
      ended
    )
    for (const propagation of ['required', 'supports', 'mandatory'] as const)
      await t.throwsAsync(
        api.transaction({ propagation }, () => t.fail()),
        ended
      )
    await api.transaction({ propagation: 'requiresNew' }, () => {})
  }
  const running: Promise<void>[] = []
  await t.throwsAsync(api.transaction({}, (transaction) => transaction.setRollbackOnly(running.push(late()))))
  await api.join(XID, () => void running.push(late()))
  gate.resolve()
  await Promise.all(running)
})
