// HTTP registries that answer with something else than a registry would: endless bodies, redirects, and errors that quote the request.

import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import { openConsul } from '../../../../gateway/discovery/registry/consul.ts'
import { openEtcd } from '../../../../gateway/discovery/registry/etcd.ts'
import { openNacos } from '../../../../gateway/discovery/registry/nacos.ts'
import type { OpenRegistry } from '../../../../gateway/discovery/registry/registry.ts'
import type { TestContext } from '../../../support/context.ts'
import { turns } from '../../../support/eventually.ts'
import { replaceRequestClock } from '../../../support/request-timeouts.ts'
import { open } from './http-registry.ts'

const kindOf = (load: OpenRegistry) => load.name.slice('open'.length).toLowerCase()

async function serve(t: TestContext, handle: RequestListener): Promise<number> {
  const server = createServer(handle)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  return (server.address() as AddressInfo).port
}

test('limit: the size of an answer', async (t) => {
  let sent = 0
  const port = await serve(t, (_, response) => {
    const more = () => {
      while (!response.destroyed && response.write(Buffer.alloc(64 * 1024, 'x'))) sent += 64 * 1024
    }
    response.on('drain', more)
    more()
  })
  await t.throwsAsync(() => open(`nacos://127.0.0.1:${port}`, openNacos).keep(), {
    message: /: the answer is too long$/
  })
  t.true(sent < 50_000_000, `${sent} bytes were read`)
})

test.serial('limit: the time for an answer, to its last byte', async (t) => {
  const clock = replaceRequestClock(t)
  // The time is over only when the client has read the beginning of the answer.
  const port = await serve(t, (_, response) => void response.write('{', () => turns().then(() => clock.pass(2_000))))
  await t.throwsAsync(() => open(`nacos://127.0.0.1:${port}`, openNacos).keep(), {
    message: /no answer within 2000 ms$/
  })
})

test('a web server that answers everything is no registry', async (t) => {
  const port = await serve(t, (_, response) => void response.end('<!doctype html>'))
  for (const load of [openNacos, openConsul, openEtcd]) {
    await t.throwsAsync(() => open(`${kindOf(load)}://127.0.0.1:${port}`, load).keep(), {
      message: /^this is another server/
    })
  }
})

test('a redirect is a failure, and the token goes to no other server', async (t) => {
  let visits = 0
  const login = await serve(t, (_, response) => {
    visits++
    response.end('please log in')
  })
  const port = await serve(t, (_, response) => {
    response.writeHead(302, { location: `http://127.0.0.1:${login}/login` }).end()
  })
  const consul = open(`consul://127.0.0.1:${port}?token=secret`, openConsul)
  await t.throwsAsync(() => consul.keep(), { message: `HTTP 302: it redirects to http://127.0.0.1:${login}/login` })
  t.is(visits, 0)
})

test('no part of a password is left in a reason, however the registry quotes it', async (t) => {
  const password = 'se"cr\\et +%s§e-crets'
  const port = await serve(t, async (request, response) => {
    let body = ''
    for await (const chunk of request) body += chunk
    response.writeHead(400).end(`${'x'.repeat(150)} cannot read ${body}`)
  })
  for (const load of [openNacos, openEtcd]) {
    const registry = open(`${kindOf(load)}://admin:${encodeURIComponent(password)}@127.0.0.1:${port}`, load)
    const { message } = (await t.throwsAsync(() => registry.keep()))!
    t.regex(message, /cannot read/)
    t.notRegex(message, /se.{0,4}cr/)
  }
})
