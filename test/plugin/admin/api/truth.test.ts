// What the API must not hide: given-up transactions, new failures, contended rows, and filters that cannot match.
import test from 'ava'
import { encodeInput } from '../../../../plugin/client/branches/input.ts'
import { detailIn } from '../../../../tc-core/history/lines.ts'
import { UNCONFIRMED_NOTE } from '../../../../tc-core/operator/unconfirmed.ts'
import { BranchStatus, BranchType } from '../../../../tc-core/wire/messages/codes.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { commitUnconfirmed, IMPATIENT } from '../../../support/unconfirmed.ts'
import { type Api, at, RESOURCE, startApi } from './app.ts'

const xidsAt = async ({ get }: Api, query: string): Promise<string[]> =>
  (await get(`/transactions?${query}`)).body.items.map(({ xid }: any) => xid).sort()

test('a given-up transaction is marked in every answer, and a filter finds it', async (t) => {
  const api = await startApi(t)
  const { get, post, stuck } = api
  const [givenUp, repaired] = [await stuck('buy', 'stock:1'), await stuck('buy', 'stock:2')]
  await post(`${at(givenUp)}/act`, { action: 'give-up', reason: 'x', confirm: givenUp })
  const mark = { action: 'mark', outcome: 'rolled-back', by: 'give-up by me', reason: 'give-up by hand' }
  await post(`${at(repaired)}/act`, { ...mark, confirm: repaired })
  for (const query of ['ended=true', 'search=buy']) {
    const { items } = (await get(`/transactions?${query}`)).body
    const marks = Object.fromEntries(items.map((one: any) => [one.xid, one.givenUp]))
    t.deepEqual(marks, { [givenUp]: true, [repaired]: undefined })
  }
  for (const path of [at(givenUp), `/traces/${givenUp}`]) t.true((await get(path)).body.givenUp, path)
  t.deepEqual(await xidsAt(api, 'ended=true&givenUp=true'), [givenUp])
  t.deepEqual(await xidsAt(api, 'ended=true&givenUp=false'), [repaired])
})

slowTest('an unconfirmed commit is marked in every answer, a filter finds it, and it is no problem', async (t) => {
  const api = await startApi(t, IMPATIENT)
  const { get, client } = api
  const xid = await commitUnconfirmed(api, RESOURCE)
  const clean = (await client.begin('buy')).xid
  await client.commit(clean)
  for (const path of [at(xid), `/traces/${xid}`]) t.true((await get(path)).body.unconfirmed, path)
  t.is((await get(at(xid))).body.branchList[0].status, 'Registered')
  t.deepEqual(await xidsAt(api, 'ended=true&unconfirmed=true'), [xid])
  t.deepEqual(await xidsAt(api, 'ended=true&unconfirmed=false&status=Committed'), [clean])
  const { failed, retrying } = (await get('/overview')).body
  t.deepEqual([...failed, ...retrying], [])
})

test('an unconfirmed commit keeps its mark if 2.0.0 writes the history, and its branch is not shown as committed', (t) => {
  const events = [{ at: 1, kind: 'answer', branch: '7', text: UNCONFIRMED_NOTE }]
  const branchList = ['7', '8'].map((id) => ({ id, mode: 'XA', status: 'Registered', done: true }))
  const detail = detailIn(JSON.stringify({ status: 'Committed', ended: 2, detailsLost: true, events, branchList }))
  t.like(detail, { unconfirmed: true, branchList: [{ status: 'Registered' }, { status: 'PhaseTwo_Committed' }] })
})

test('the history of 1.0.0 shows a given-up transaction too', (t) => {
  t.true(detailIn('{"events":[{"at":1,"kind":"action","text":"give-up by ann: gone"}]}').givenUp)
})

test('a branch has a key if the client for Node.js has registered it for an action', async (t) => {
  const { get, client } = await startApi(t)
  const { xid } = await client.begin()
  const ours = [encodeInput('pay "now"', { cents: 1 }, xid), encodeInput('pay', undefined, xid)]
  for (const data of [...ours, '{"actionContext":{"actionName":"pay","sys::prepare":"prepare"}}', ''])
    await client.register(xid, RESOURCE, BranchType.TCC, '', data)
  const { branchList } = (await get(at(xid))).body
  t.deepEqual(
    branchList.map(({ key }: any) => key),
    branchList.map(({ id }: any, i: number) => (i < ours.length ? `${xid}:${id}` : undefined))
  )
})

test('the key of a group selects that group and no more', async (t) => {
  const api = await startApi(t)
  const { get, client, stuck } = api
  const group = [await stuck('order', 'a:1'), await stuck('order', 'a:2')].sort()
  await stuck('order-refund', 'a:3')
  await client.registerRM(`${RESOURCE}2`)
  const { xid: elsewhere } = await client.begin('order')
  await client.register(elsewhere, `${RESOURCE}2`, BranchType.AT, 'a:4')
  await client.rollback(elsewhere)
  const { failed, groups } = (await get('/overview')).body
  const { problem } = failed.find(({ xid }: any) => xid === group[0])
  t.is(groups[problem], 2)
  t.deepEqual(await xidsAt(api, `problem=${problem}`), group)
  t.is((await get('/problems')).body.items.find(({ count }: any) => count === 2).problem, problem)
  t.deepEqual(await xidsAt(api, `${new URLSearchParams({ name: 'order', resource: RESOURCE, exact: 'true' })}`), group)
})

slowTest('a new failure is listed beside many old ones, and a contended row beside many others', async (t) => {
  const { get, client, stuck } = await startApi(t, { fragments: 1 })
  await Promise.all(Array.from({ length: 150 }, (_, i) => stuck('old', `stock:${i}`)))
  const xid = await stuck('new', 'product:9')
  const { failed, groups } = (await get('/overview')).body
  t.is(failed.length, 100)
  t.true(failed.some((one: any) => one.xid === xid))
  t.deepEqual(Object.values(groups).sort(), [1, 150])
  const titles = (await get('/problems')).body.items.map(({ title }: any) => title)
  for (const title of ['150 transactions need action', `Transaction ${xid} needs action`])
    t.true(titles.includes(title))

  const { xid: waiter } = await client.begin()
  await client.register(waiter, RESOURCE, BranchType.AT, 'product:9')
  const { items, matches } = (await get('/locks?limit=5')).body
  t.like(items[0], { xid, waiting: [{ xid: waiter }] })
  t.deepEqual([items.length, matches], [5, 151])
  t.like((await get('/locks?key=product:9')).body, { matches: 1, items: [{ xid }] })
  t.is((await get('/locks?key=product:9')).body.items.length, 1)
  t.deepEqual((await get(`/locks?xid=${waiter}`)).body.items, [])
})

test('a paused transaction is a problem', async (t) => {
  const { get, post, client, stuck } = await startApi(t)
  client.onBranch = () => BranchStatus.PhaseTwo_RollbackFailed_Retryable
  const xid = await stuck()
  await post(`${at(xid)}/act`, { action: 'pause', reason: 'x' })
  const { items } = (await get('/problems')).body
  t.like(
    items.find(({ code }: any) => code === 'paused'),
    { severity: 'warning', subjects: [xid] }
  )
})

test('the list of ended transactions says so if the history is off', async (t) => {
  const { get } = await startApi(t, { historyDays: 0 })
  t.regex((await get('/transactions?ended=true')).body.reasons[0], /the history is off/)
})

test('a filter that cannot match says why', async (t) => {
  const { get, post } = await startApi(t)
  const reasons: Record<string, RegExp> = {
    'status=Rollbacked': /^only ended transactions .*: add ended=true$/,
    'stage=ended': /^only ended/,
    'givenUp=true': /^only ended/,
    'ended=true&status=Begin': /^only live transactions .*: leave out ended=true$/,
    'ended=true&stage=failed': /^only live/,
    'ended=true&problem=0123456789ab': /^only live/,
    'search=x&givenUp=true&stage=open': /only live transactions, and another only ended/,
    'status=RolledBack': /no status "RolledBack": give exactly one of Begin, .*Rollbacked/,
    'ended=true&status=Rollbacked,Committed': /give exactly one of/,
    'stage=open&status=RollbackFailed': /belongs to the stage failed, not to open/,
    'from=5&to=5': /the period is empty/,
    [`from=${Date.now() + 3_600_000}`]: /in the future/,
    'problem=stock': /keys of groups/,
    'xid=order-4711': /neither one whole XID/,
    'xid=a:1:2,a:1:3': /neither one whole XID/,
    'row=': /is empty/
  }
  for (const [query, reason] of Object.entries(reasons)) {
    const { status, body } = await get(`/transactions?${query}`)
    t.is(status, 400, query)
    t.regex(body.error, reason)
  }
  for (const query of [
    'search=x&status=Rollbacked',
    'ended=true&status=Rollbacked',
    'stage=open&status=Begin',
    'xid=7'
  ])
    t.is((await get(`/transactions?${query}`)).status, 200, query)
  t.regex((await get('/locks?xid=abc')).body.error, /neither one whole XID/)
  const { body } = await post('/act', { action: 'retry', filter: { status: 'Committed' }, dryRun: true })
  t.regex(body.error, /an action reaches only live ones/)
})
