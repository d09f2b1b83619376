// The HTTP client with both kinds of transport: its limits and its error texts.
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import test from 'ava'
import { fieldsOf, httpRequest, reasonOf } from '../../../tc-core/base/http-client.ts'
import type { TestContext } from '../../support/context.ts'

const timeoutMs = 600_000

async function serve(t: TestContext, handle: RequestListener): Promise<string> {
  const server = createServer(handle).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => void server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
}

for (const [name, transport] of [
  ['node:http', undefined],
  ['fetch', fetch]
] as const) {
  test(`${name}: sends JSON, and resolves with any status`, async (t) => {
    const url = await serve(t, async (request, response) => {
      response.writeHead(409, { seen: `${request.method} ${request.headers['content-type']}` }).end(await text(request))
    })
    const answer = await httpRequest(url, { method: 'PUT', json: { a: 'ü' }, timeoutMs }, transport)
    t.like(answer, { status: 409, ok: false, text: '{"a":"ü"}' })
    t.is(answer.headers.get('seen'), 'PUT application/json')
  })

  test(`${name}: limit: the size of an answer`, async (t) => {
    const url = await serve(t, (_, response) => void response.end('12345'))
    t.is((await httpRequest(url, { timeoutMs, maxBytes: 5 }, transport)).text, '12345')
    await t.throwsAsync(httpRequest(url, { timeoutMs, maxBytes: 4 }, transport), { message: 'the answer is too long' })
    t.is((await httpRequest(url, { timeoutMs, maxBytes: 4, allowPartial: true }, transport)).text, '1234')
  })

  test(`${name}: limit: the time up to the last byte`, async (t) => {
    const url = await serve(t, (_, response) => void response.write('{'))
    await t.throwsAsync(httpRequest(url, { timeoutMs: 50 }, transport), { message: 'no answer within 50 ms' })
  })

  test(`${name}: a broken connection has a reason and a code`, async (t) => {
    const url = await serve(t, ({ socket }) => void socket.resetAndDestroy())
    await t.throwsAsync(httpRequest(url, { timeoutMs }, transport), { message: /ECONNRESET/, code: 'ECONNRESET' })
  })
}

test('a reason is the innermost cause, without a login', (t) => {
  const cause = new Error('no tunnel via http://user:secret@proxy:3128')
  t.is(reasonOf(new Error('fetch failed', { cause })), 'no tunnel via http://proxy:3128')
})

test('a text that is no JSON object has no fields', (t) => {
  t.deepEqual(['{"a":1}', 'null', '<html>'].map(fieldsOf), [{ a: 1 }, {}, {}])
})
