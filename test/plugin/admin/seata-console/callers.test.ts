// What the other callers of Seata's console need: seata-k8s, the naming server's groups, proxies; and that no input causes a failure.
import test from 'ava'
import * as fc from 'fast-check'
import { startApp } from '../../../support/app.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { openConsole } from './console.ts'
import { transaction } from './fake-operations.ts'

const SESSIONS = '/api/v1/console/globalSession/query'

test('seata-k8s logs in, and announces the members of its Raft group', async (t) => {
  const { app } = await startApp(t)
  const payload = { username: 'seata', password: 'seata' }
  const login = await app.inject({ method: 'POST', url: '/api/v1/auth/login', payload })
  t.like(login.json(), { code: '200', success: true, data: 'Bearer none' })
  t.is(login.headers.authorization, 'Bearer none')
  const change = await app.inject({
    method: 'POST',
    url: '/metadata/v1/changeCluster?raftClusterStr=a%3A9091%2Cb%3A9091',
    headers: { authorization: login.json().data }
  })
  t.is(change.statusCode, 200)
  t.like(change.json(), { success: true, data: null })
})

test('the naming server sees that a group was not added', async (t) => {
  const { ask } = openConsole(t)
  for (const path of ['addVGroup', 'removeVGroup']) {
    const answer = await ask('GET', `/vgroup/v1/${path}`, { vGroup: 'orders', unit: 'u' })
    t.like(answer, { status: 409, code: '409', success: false })
    t.regex(answer.message, /groups=/)
  }
})

test('the overview has rows of id and name', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.live = [transaction(1), transaction(2)]
  const { code, data } = await ask('GET', '/api/v1/overview/getData')
  t.is(code, '200')
  t.deepEqual(data.slice(0, 2), [
    { id: 0, name: 'open: 2' },
    { id: 1, name: 'committing: 0' }
  ])
})

test('a request may have any content type, and a body', async (t) => {
  const { app, operations } = openConsole(t)
  const url = '/api/v1/console/globalSession/stopGlobalSession?xid=a:1:2'
  for (const [type, payload] of [
    ['application/json', ''],
    ['application/json', '{'],
    ['application/x-www-form-urlencoded', 'a=b'],
    ['text/plain', 'x']
  ]) {
    const response = await app.inject({ method: 'PUT', url, headers: { 'content-type': type }, payload })
    t.like(response.json(), { code: '200' })
  }
  t.is(operations.acts.length, 4)
})

test('a cluster that does not answer is reported with its reason', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.transactions = () => Promise.reject(new Error('fragment 0 has no leader'))
  t.deepEqual(await ask('GET', SESSIONS), {
    status: 200,
    code: '409',
    message: 'fragment 0 has no leader',
    success: false,
    data: null
  })
})

test('wrong parameters are named', async (t) => {
  const { ask } = openConsole(t)
  for (const [query, name] of [
    ['pageNum=0', 'pageNum'],
    ['pageSize=-1', 'pageSize'],
    ['pageSize=1e400', 'pageSize'],
    ['status=open', 'status'],
    ['timeStart=99999999999999999999', 'timeStart'],
    ['withBranch=maybe', 'withBranch'],
    ['xid=a&xid=b', 'xid']
  ]) {
    const answer = await ask('GET', SESSIONS, query)
    t.like(answer, { status: 200, code: '409' })
    t.regex(answer.message, new RegExp(name!))
  }
})

slowTest('no input causes a failure', async (t) => {
  const { app, operations } = openConsole(t)
  operations.live = [transaction(1)]
  const routes = [
    ['GET', SESSIONS],
    ['GET', '/api/v1/console/globalLock/query'],
    ['GET', '/api/v1/console/globalLock/check'],
    ['DELETE', '/api/v1/console/globalLock/delete'],
    ['PUT', '/api/v1/console/globalSession/stopGlobalSession'],
    ['DELETE', '/api/v1/console/branchSession/deleteBranchSession']
  ] as const
  const names = 'xid branchId tableName pk resourceId pageNum pageSize timeStart timeEnd status withBranch __proto__'
  const odd = ['%', '%zz', '%00', '%0A', ';', ',', '^^^', '-1', '0', '1e9', '9'.repeat(400), 'null', '[]', '%F0%9F']
  const value = fc.oneof(
    fc.constantFrom(...odd),
    fc.string({ unit: 'grapheme' }).map(encodeURIComponent),
    fc.integer().map(String)
  )
  const pair = fc.tuple(fc.constantFrom(...names.split(' ')), value).map(([name, text]) => `${name}=${text}`)
  await fc.assert(
    fc.property(fc.constantFrom(...routes), fc.array(pair, { maxLength: 8 }), async ([method, path], pairs) => {
      const response = await app.inject({ method, url: `${path}?${pairs.join('&')}` })
      return response.statusCode === 200 && ['200', '409'].includes(response.json().code)
    }),
    { numRuns: 1_000 }
  )
  t.pass()
})
