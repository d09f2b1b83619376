// The HTTP API with the real core: what it shows, what it refuses, and what it does.
import { Ajv } from 'ajv'
import test from 'ava'
import { authorization } from '../../../../gateway/http/signature.ts'
import { BranchStatus, BranchType } from '../../../../tc-core/wire/messages/codes.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { at, RESOURCE, startApi } from './app.ts'

const ODD = 'a/b?c=%2F&d #"\'<é>\n\r\t\\ 🎉'
const ajv = new Ajv({ strict: false, validateSchema: false })

/** Checks an answer against the OpenAPI document, which also has to name all of its fields. */
function fits(document: any, path: string, answer: unknown): string {
  const { schema } = document.paths[path].get.responses['200'].content['application/json']
  return ajv.validate(schema, answer) ? '' : `${path}: ${ajv.errorsText()}`
}

slowTest('everything that is shown is as OpenAPI describes it', async (t) => {
  const { get, client, stuck } = await startApi(t)
  const failed = await stuck()
  const { xid } = await client.begin(ODD)
  const { branchId } = await client.register(xid, RESOURCE, BranchType.AT, 'stock:7;item:1_a,2_b', ODD)
  await client.register(failed, RESOURCE, BranchType.AT, 'stock:7')
  const { body: document } = await get('/openapi.json')
  for (const path of ['/overview', '/transactions', '/locks', '/clients', '/cluster'])
    t.is(fits(document, `/api/v1${path}`, (await get(path)).body), '')
  for (const one of [failed, xid]) t.is(fits(document, '/api/v1/transactions/{xid}', (await get(at(one))).body), '')

  const { body: overview } = await get('/overview')
  t.deepEqual(overview.stages, { open: 1, failed: 1 })
  t.is(overview.failed[0].xid, failed)
  const { body: shown } = await get(at(xid))
  t.is(shown.name, ODD)
  t.is(shown.branchList[0].id, String(branchId))
  t.is(shown.branchList[0].applicationData, ODD)
  const { body: locks } = await get(`/locks?${new URLSearchParams({ xid, table: 'item', key: '1_a' })}`)
  t.deepEqual(
    locks.items.map(({ resource, table, key }: any) => [resource, table, key]),
    [[RESOURCE, 'item', '1_a']]
  )
  const { body: clients } = await get('/clients')
  t.deepEqual(clients.items[0].resources, [RESOURCE])
})

test('every route, parameter and field in OpenAPI has a description', async (t) => {
  const { get } = await startApi(t)
  const { body: document } = await get('/openapi.json')
  const missing: string[] = []
  const look = (value: any, place: string) => {
    if (typeof value !== 'object' || value === null) return
    for (const [name, field] of Object.entries<any>(value.properties ?? {}))
      if (!field.description) missing.push(`${place}.${name}`)
    for (const one of value.parameters ?? []) if (!one.description) missing.push(`${place} ${one.name}`)
    for (const [name, field] of Object.entries(value)) look(field, `${place}/${name}`)
  }
  look(document, '')
  t.deepEqual(missing, [])
  t.is(document.paths['/api/v1/act'].post['x-max-body-bytes'], 1024 * 1024)
  const paths = Object.entries<any>(document.paths).flatMap(([path, routes]) =>
    Object.entries<any>(routes).map(([method, { summary }]) => `${method} ${path} ${summary ? '' : 'has no summary'}`)
  )
  for (const path of ['get /health ', 'get /metrics ', 'post /metadata/v1/watch ', 'post /api/v1/act '])
    t.true(paths.includes(path), paths.join('\n'))
  t.deepEqual(
    paths.filter((path) => path.endsWith('no summary')),
    []
  )
})

test('no answer contains the password of a database', async (t) => {
  const { get, post, client } = await startApi(t)
  const resource = 'root:secret@tcp(db:3306)/shop'
  await client.registerRM(resource)
  const { xid } = await client.begin()
  await client.register(xid, resource, BranchType.AT, 'stock:1')
  await client.rollback(xid)
  const giveUp = { action: 'give-up' }
  const answers = [
    ...(await Promise.all(['/overview', '/transactions', at(xid), '/locks', '/clients'].map(get))),
    await post(`${at(xid)}/plan`, giveUp),
    await post(`${at(xid)}/act`, { ...giveUp, reason: 'x', confirm: xid })
  ]
  t.deepEqual(
    answers.map(({ status }) => status),
    answers.map(() => 200)
  )
  t.notRegex(JSON.stringify(answers), /secret/)
  t.regex(JSON.stringify(answers.at(-1)), /root:\*\*\*@tcp/)
})

test('transactions are found by filters and page by page', async (t) => {
  const { get, client } = await startApi(t)
  const xids: string[] = []
  for (let i = 0; i < 5; i++) xids.push((await client.begin(i === 2 ? ODD : `tx ${i}`)).xid)
  const { body } = await get(`/transactions?${new URLSearchParams({ name: ODD, stage: 'open' })}`)
  t.deepEqual(
    body.items.map(({ xid }: any) => xid),
    [xids[2]]
  )
  const seen: string[] = []
  for (let next: string | null = ''; next !== null;) {
    const { body } = await get(`/transactions?limit=2${next && `&after=${next}`}`)
    t.is(body.matches, 5)
    seen.push(...body.items.map(({ xid }: any) => xid))
    next = body.next
  }
  t.deepEqual(seen, xids.reverse())
})

test('a question with a mistake is refused, and not answered as if the mistake were not there', async (t) => {
  const { get, post, client } = await startApi(t)
  const { xid } = await client.begin()
  const refusals: [string, string][] = [
    ['/transactions?aplication=shop', 'querystring has an unknown field: aplication'],
    ['/transactions?limit=0', 'querystring/limit must be >= 1'],
    ['/transactions?from=yesterday', 'querystring/from must be integer'],
    ['/transactions?to=1e999', 'querystring/to must be <= 9007199254740991'],
    ['/transactions?after=xyz', 'querystring/after must be `next` of an earlier answer'],
    ['/transactions?name=a&name=b', 'querystring/name must be string']
  ]
  for (const [path, error] of refusals) t.deepEqual(await get(path), { status: 400, body: { error } })
  const bodies: [object, string][] = [
    [{}, "body must have required property 'action'"],
    [
      { action: 'delete' },
      'body/action must be one of retry, pause, resume, rollback, mark, give-up, release, declare, skip'
    ],
    [{ action: 'rollback', branch: '7' }, 'only mark has a branch, not rollback'],
    [{ action: 'rollback', brunch: '7' }, 'body has an unknown field: brunch']
  ]
  for (const [body, error] of bodies) t.deepEqual(await post(`${at(xid)}/plan`, body), { status: 400, body: { error } })
  // As from a script whose variable is not set.
  t.deepEqual(await post('/act', { action: 'rollback', filter: { application: '' }, dryRun: true }), {
    status: 400,
    body: { error: 'body/filter/application must NOT have fewer than 1 characters' }
  })
  t.is((await client.status(xid)).globalStatus, 1)
})

test('an XID may contain any character', async (t) => {
  const { get, post } = await startApi(t, { prefix: '/a b' })
  for (const xid of [ODD, 'x'.repeat(100), '%', '1:2:3']) {
    t.deepEqual(await get(at(xid)), {
      status: 404,
      body: { error: `there is no transaction ${xid}, and none is remembered` }
    })
    const { status, body } = await post(`${at(xid)}/plan`, { action: 'retry' })
    t.deepEqual([status, body.xid, body.refused.code], [409, xid, 'unknown-transaction'])
  }
})

test('a failed rollback is marked as repaired, after its XID was sent as a confirmation', async (t) => {
  const { get, post, stuck, client } = await startApi(t)
  const xid = await stuck()
  const action = { action: 'mark', outcome: 'rolled-back' }
  const { status, body: plan } = await post(`${at(xid)}/plan`, action)
  t.is(status, 200)
  t.true(plan.dangerous)
  t.deepEqual(plan.rows, [{ resource: RESOURCE, table: 'stock', key: '1' }])
  const act = { ...action, reason: 'repaired the row', by: 'ann' }
  for (const confirm of [undefined, 'yes']) {
    const refused = await post(`${at(xid)}/act`, { ...act, confirm })
    t.deepEqual([refused.status, refused.body.refused.code], [409, 'not-confirmed'])
  }
  t.is((await get('/locks')).body.matches, 1)
  const done = await post(`${at(xid)}/act`, { ...act, confirm: xid })
  t.deepEqual(done, { status: 200, body: plan })
  t.is((await get('/locks')).body.matches, 0)
  t.is((await client.outcome(xid)).globalStatus, 11)
  const again = await post(`${at(xid)}/act`, { ...act, confirm: xid })
  t.deepEqual([again.status, again.body.refused.code], [409, 'ended'])
})

test('the transaction says who acted, and why', async (t) => {
  const { get, post, stuck } = await startApi(t)
  const xid = await stuck()
  t.is((await post(`${at(xid)}/act`, { action: 'retry', reason: 'row is back' })).status, 200)
  const { body } = await get(at(xid))
  const [event] = body.events.filter(({ kind }: any) => kind === 'action')
  t.is(event.text, 'retry by 127.0.0.1: row is back')
})

const linesIn = (text: string) => JSON.parse(`[${text.trim().replaceAll('\n', ',')}]`)

test('several transactions: listed first, then acted on, one line each', async (t) => {
  const { post, stuck, client } = await startApi(t)
  const stuckOnes = [await stuck('buy', 'stock:1'), await stuck('buy', 'stock:2')].sort()
  await stuck('sell', 'stock:3')
  const request = { action: 'give-up', filter: { name: 'buy', stage: 'failed' } }
  const { xids, items, ...counted } = (await post('/act', { ...request, dryRun: true })).body
  t.deepEqual(counted, { matches: 2, refused: [], dangerous: 2, confirm: 'give-up 2', unavailable: [] })
  t.deepEqual(xids.toSorted(), stuckOnes)
  t.like(items[0], { xid: xids[0], name: 'buy' })
  const act = { ...request, xids, reason: 'test data' }
  const refusals: [object, number, RegExp][] = [
    [{ ...act, filter: {} }, 400, /filter must NOT have fewer than 1/],
    [{ action: 'give-up', dryRun: true }, 400, /must have `filter` or `xids`/],
    [{ ...request, xids }, 400, /reason/],
    [{ ...request, reason: 'x', expected: 2, confirm: 'give-up 2' }, 400, /send `xids` from the answer to `dryRun`/],
    [{ ...act, expected: 3, confirm: 'give-up 3' }, 409, /2 transactions are selected, not 3: nothing was done/],
    [act, 409, /send "give-up 2" as `confirm`/]
  ]
  for (const [body, status, error] of refusals) {
    const answer = await post('/act', body)
    t.is(answer.status, status)
    t.regex(answer.body.error, error)
  }
  const { body } = await post('/act', { ...act, confirm: 'give-up 2' })
  t.deepEqual(
    linesIn(body),
    xids.map((xid: string) => ({ xid, refused: null }))
  )
  t.is((await client.outcome(stuckOnes[0]!)).globalStatus, 11)
})

test('a batch reaches only those of its preview that still fit the filter', async (t) => {
  const { get, post, stuck, client } = await startApi(t)
  const [ended, retried, same] = [await stuck('buy', 'a:1'), await stuck('buy', 'a:2'), await stuck('buy', 'a:3')]
  const request = { action: 'give-up', filter: { stage: 'failed' } }
  const { xids, confirm } = (await post('/act', { ...request, dryRun: true })).body
  await post(`${at(ended)}/act`, { action: 'mark', outcome: 'rolled-back', reason: 'x', confirm: ended })
  const unseen = await stuck('buy', 'a:4')
  client.onBranch = () => BranchStatus.PhaseTwo_RollbackFailed_Retryable
  await post(`${at(retried)}/act`, { action: 'retry', reason: 'x' })
  const lines = linesIn((await post('/act', { ...request, xids, confirm, reason: 'x' })).body)
  const unfit = 'It has ended, or no longer fits the filter.'
  t.deepEqual(Object.fromEntries(lines.map(({ xid, refused }: any) => [xid, refused])), {
    [ended]: unfit,
    [retried]: unfit,
    [same]: null
  })
  t.deepEqual((await get('/transactions')).body.items.map(({ xid }: any) => xid).sort(), [retried, unseen].sort())
})

test('a web page of another origin cannot act', async (t) => {
  const { post, stuck } = await startApi(t)
  const xid = await stuck()
  const payload = JSON.stringify({ action: 'retry', reason: 'x' })
  for (const type of ['text/plain', 'application/x-www-form-urlencoded', 'text/plain; application/json', undefined]) {
    const headers = type === undefined ? {} : { 'content-type': type }
    const answer = await post(`${at(xid)}/act`, payload, { headers })
    t.deepEqual(answer, { status: 415, body: { error: 'the content-type must be application/json' } })
  }
})

test('with a key, questions and actions have to be signed', async (t) => {
  const key = 'a key of 32 characters or more …'
  const { get, post, stuck } = await startApi(t, { clusterKey: key })
  const xid = await stuck()
  t.is((await get(at(xid))).status, 401)
  const path = `/api/v1${at(xid)}/plan`
  const sign = (path: string) => ({ headers: { authorization: authorization(key, path, Date.now()) } })
  t.is((await post(`${at(xid)}/plan`, { action: 'retry' })).status, 401)
  t.is((await post('/act', { action: 'retry', filter: { xid }, dryRun: true })).status, 401)
  t.is((await post(`${at(xid)}/plan`, { action: 'retry' }, sign('/api/v1/act'))).status, 401)
  t.is((await post(`${at(xid)}/plan`, { action: 'retry' }, sign(path))).status, 200)
})
