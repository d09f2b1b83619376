// A connection that has gone dead must not outlast the request that has timed out on it.
import { once } from 'node:events'
import { createSecureServer } from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import test from 'ava'
import { fetchOverTls } from '../../../gateway/http/outside-fetch.ts'
import { createCertificate } from '../../plugin/security/tls/certificates.ts'

test('after a request was given up, the next takes a new connection, also if the server offers HTTP/2', async (t) => {
  const { cert, key } = createCertificate()
  const caller = new AbortController()
  const sockets: Socket[] = []
  const server = createSecureServer({ cert, key, allowHTTP1: true }, ({ url }, response) =>
    url === '/silent' ? caller.abort() : void response.end(String(sockets.length))
  ).on('secureConnection', (socket) => sockets.push(socket))
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const origin = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
  const fetch = await fetchOverTls(() => ({ ca: cert }))
  await t.throwsAsync(fetch(`${origin}/silent`, { signal: caller.signal }), { name: 'AbortError' })
  t.true(Number(await (await fetch(origin)).text()) > 1)
})
