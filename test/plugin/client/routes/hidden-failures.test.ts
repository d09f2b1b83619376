// A failure that hides in a successful status does not commit. ../libraries/graphql.kv.ts has real GraphQL servers.
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { brotliCompressSync, gzipSync } from 'node:zlib'
import proxy from '@fastify/http-proxy'
import test, { type ExecutionContext } from 'ava'
import type { FastifyRequest } from 'fastify'
import type { RouteTransaction } from '../../../../plugin/client/index.ts'
import { MAX_KEPT_BYTES, operationOf } from '../../../../plugin/client/routes/graphql-request.ts'
import { createService, HOUR_MS, sharedCoordinator, startCallee } from './service.ts'

const server = sharedCoordinator()
const MUTATION = { query: 'mutation { one: pay two: pay }' }
const errors = [{ message: 'no such account', path: ['two'] }]
const PARTIAL = JSON.stringify({ data: { one: true, two: null }, errors })
const UNDONE = JSON.stringify({ data: null, errors })
const JSON_TYPE = { 'content-type': 'application/json' }

test('a request is recognized by the operation that it selects', (t) => {
  const document = 'query Read { a } mutation Write($a: In = { b: 1 }) @live { a } fragment mutation on A { a }'
  const cases: [unknown, ReturnType<typeof operationOf>, string?][] = [
    [MUTATION, 'mutation'],
    [{ query: '# query {\n mutation{a}' }, 'mutation'],
    [{ query: '# note\u2028query\nmutation{a}' }, 'mutation'],
    [{ query: '"""{ \\""" query""" mutation Pay { a }' }, 'mutation'],
    [{ query: document, operationName: 'Write' }, 'mutation'],
    [{ query: document, operationName: 'Read' }, undefined],
    [{ query: 'query mutation { mutation(a: "} mutation {") { mutation { a } } } # mutation {' }, undefined],
    [{ query: 'subscription { mutation }' }, undefined],
    [{ query: 'mutation of genes' }, undefined],
    [{ query: { mutation: {} } }, undefined],
    [[{ query: '{ a }' }, { documentId: 'a' }, MUTATION], 'mutation'],
    [[{ query: '{ a }' }, { extensions: { persistedQuery: {} } }], 'unseen'],
    [{ query: '248eb276', persisted: true }, 'unseen'],
    [{ id: 'a', variables: {} }, 'unseen'],
    [{ id: 'a' }, undefined],
    [{ operations: '{}', map: '{}' }, 'unseen'],
    [Buffer.from(JSON.stringify(MUTATION)), 'mutation'],
    [MUTATION.query, 'mutation', 'application/graphql'],
    [MUTATION.query, undefined, 'text/plain'],
    ['--a\r\nContent-Disposition: form-data; name="operations"\r\n', 'unseen'],
    [JSON.stringify({ variables: { a: 'a'.repeat(MAX_KEPT_BYTES) }, ...MUTATION }), 'unseen'],
    [{ query: `mutation ${'"\\'.repeat(500_000)}{` }, undefined],
    [JSON.stringify(MUTATION).replace('q', '\\u0071'), 'mutation'],
    [JSON.stringify({ padding: 'a'.repeat(MAX_KEPT_BYTES), ...MUTATION }), 'opaque', 'application/json'],
    [`#${' '.repeat(MAX_KEPT_BYTES)}\n${MUTATION.query}`, 'opaque', 'application/graphql'],
    [gzipSync(JSON.stringify(MUTATION)), 'opaque', 'application/json'],
    ['a,b\n'.repeat(MAX_KEPT_BYTES), undefined, 'text/csv'],
    ['a'.repeat(MAX_KEPT_BYTES), 'opaque', 'multipart/form-data; boundary=a'],
    ['a', undefined, 'multipart/form-data; boundary=a'],
    [[null, 1], undefined],
    [undefined, undefined]
  ]
  for (const [i, [body, expected, type]] of cases.entries())
    t.is(operationOf({ body, headers: { 'content-type': type } } as FastifyRequest), expected, `case ${i}`)
})

interface Answer {
  readonly body: string | Buffer
  readonly status?: number
  readonly headers?: Record<string, string>
  readonly works?: boolean
}

/** Resolves with a function that sends a request, and gives the status, the body and the fate of the work. */
async function start(t: ExecutionContext, way: 'route' | 'stream' | 'proxy', options: RouteTransaction = {}) {
  const { app, work, fate, xids, listen } = await createService(t, server())
  const transaction = { timeout: HOUR_MS, ...options }
  let answer: Answer
  if (way === 'proxy') {
    const { origin } = await startCallee(t, async (request, response) => {
      await text(request)
      if (answer.works !== false) await app.seata.join(String(request.headers.tx_xid), work)
      response.writeHead(answer.status ?? 200, { ...JSON_TYPE, ...answer.headers }).end(answer.body)
    })
    await app.register(
      proxy,
      app.seata.proxied(
        { upstream: origin, destroyAgent: true },
        { commitIf: 'status', methods: ['POST'], ...transaction }
      )
    )
  } else {
    app.post('/', { config: { transaction } }, async (_, reply) => {
      if (answer.works !== false) await work()
      reply.code(answer.status ?? 200).headers({ ...JSON_TYPE, ...answer.headers })
      return way === 'stream' ? Readable.from([answer.body]) : answer.body
    })
  }
  const origin = await listen()
  return async (request: object, given: Answer, more = {}) => {
    answer = given
    const headers = { ...JSON_TYPE, ...more }
    const response = await fetch(origin, { method: 'POST', headers, body: JSON.stringify(request) })
    return [response.status, await response.text(), given.works === false ? 'no work' : await fate(xids.length - 1)]
  }
}

const parts = (separator: string, ...results: object[]) =>
  results.map((one) => separator + JSON.stringify(one)).join('')
const FIRST = { data: { one: 'a line\u2028break' }, hasNext: true }

for (const way of ['route', 'stream', 'proxy'] as const) {
  test(`${way}: a mutation with errors rolls back, and its answer shows nothing as done`, async (t) => {
    const ask = await start(t, way)
    const answers: Answer[] = [
      { body: PARTIAL },
      { body: gzipSync(PARTIAL), headers: { 'content-encoding': 'gzip' } },
      { body: brotliCompressSync(PARTIAL), headers: { 'content-encoding': 'br' } },
      {
        body: parts('\r\n---\r\ncontent-type: application/json\r\n\r\n', FIRST, { incremental: [{ errors }] }),
        headers: { 'content-type': 'multipart/mixed; boundary="-"' }
      },
      {
        body: parts('\n\nevent: next\ndata: ', FIRST, { completed: [{ errors, label: '\u2028' }] }),
        headers: { 'content-type': 'text/event-stream' }
      }
    ]
    for (const answer of answers) t.deepEqual(await ask(MUTATION, answer), [200, UNDONE, 'rolled back'])
    t.deepEqual(await ask(MUTATION, { body: PARTIAL, status: 400 }), [400, UNDONE, 'rolled back'])
    t.deepEqual(await ask({ documentId: 'pay' }, { body: PARTIAL }), [200, UNDONE, 'rolled back'])
    const [, batch, fate] = await ask([MUTATION, MUTATION], { body: `[{"data":{"one":true}},${PARTIAL}]` })
    t.regex(`${batch} ${fate}`, /^\[{"data":null,"errors":\[{"message":"rolled back.*{"data":null.* rolled back$/)
  })

  test(`${way}: other answers commit, and stay as they are`, async (t) => {
    const ask = await start(t, way)
    for (const body of [
      '{"data":{"pay":{"errors":[{"message":"late"}]}}}',
      '{"data":{"pay":1},"errors":[]}',
      '"errors"',
      ''
    ])
      t.deepEqual(await ask(MUTATION, { body }), [200, body, 'committed'])
    for (const request of [{ query: '{ one two }' }, { lines: [] }])
      t.deepEqual(await ask(request, { body: PARTIAL }), [200, PARTIAL, 'committed'])
    // A plain route whose request looks like a persisted operation.
    for (const body of [
      '{"errors":[{"message":"twice"}]}',
      '{"imported":9,"data":[],"errors":[{"message":"twice"}]}',
      '{"data":{},"errors":[{"row":7}]}'
    ])
      t.deepEqual(await ask({ documentId: 5 }, { body }), [200, body, 'committed'])
    const compressed = { body: gzipSync('{"data":{}}'), headers: { 'content-encoding': 'gzip' } }
    t.deepEqual(await ask(MUTATION, compressed), [200, '{"data":{}}', 'committed'])
  })

  test(`${way}: a commitIf decides instead, and its rollback removes the data too`, async (t) => {
    let accepts = true
    const ask = await start(t, way, { commitIf: () => accepts })
    t.deepEqual(await ask(MUTATION, { body: PARTIAL }), [200, PARTIAL, 'committed'])
    t.deepEqual(await ask({}, { body: '[]', status: 207 }), [207, '[]', 'committed'])
    accepts = false
    t.deepEqual(await ask(MUTATION, { body: PARTIAL }), [200, UNDONE, 'rolled back'])
  })

  test(`${way}: an answer that cannot be judged rolls back, and names the cure`, async (t) => {
    const ask = await start(t, way, { bufferLimit: 1_000 })
    const huge = { body: gzipSync(' '.repeat(2_000)), headers: { 'content-encoding': 'gzip' } }
    t.regex(String(await ask({}, { body: '[]', status: 207 })), /^500,.*commitIf must be set.*,rolled back$/)
    t.regex(String(await ask(MUTATION, { body: '', status: 304 })), /^500,.*304 hides.*,rolled back$/)
    t.regex(String(await ask(MUTATION, huge)), /^500,.*bufferLimit.*,rolled back$/)
    t.regex(
      String(await ask(MUTATION, { body: '{}', headers: { 'content-encoding': 'lz' } })),
      /^500,.*lz.*,rolled back$/
    )
  })
}

test('a persisted operation without work may be a query, and keeps its partial data', async (t) => {
  const ask = await start(t, 'route')
  t.deepEqual(await ask({ documentId: 'read' }, { body: PARTIAL, works: false }), [200, PARTIAL, 'no work'])
})

test('a 304 for a long request commits, unless the caller may have caused it', async (t) => {
  const ask = await start(t, 'proxy')
  const [long, answer] = [{ text: 'a'.repeat(MAX_KEPT_BYTES) }, { body: '', status: 304 }]
  t.deepEqual(await ask(long, answer), [304, '', 'committed'])
  for (const condition of [{ 'if-none-match': '"a"' }, { 'if-modified-since': new Date(0).toUTCString() }])
    t.regex(String(await ask(long, answer, condition)), /^500,.*304 hides.*,rolled back$/)
})

test('padding does not hide a mutation from a proxy', async (t) => {
  const ask = await start(t, 'proxy')
  const padded = { padding: 'a'.repeat(MAX_KEPT_BYTES), ...MUTATION }
  t.deepEqual(await ask(padded, { body: PARTIAL }), [200, UNDONE, 'rolled back'])
})
