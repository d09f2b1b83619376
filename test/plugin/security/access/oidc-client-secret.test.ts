// A provider that uses a code up even when it refuses the way in which the client shows its secret.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import test from 'ava'
import { ClientSecret } from '../../../../plugin/security/access/client-secret.ts'

test('the next login begins with the method that the provider has not refused', async (t) => {
  const used = new Set<string | null>()
  const server = createServer(async (request, response) => {
    const code = new URLSearchParams(await text(request)).get('code')
    const error = request.headers.authorization ? used.has(code) && 'invalid_grant' : 'invalid_client'
    used.add(code)
    response.writeHead(error ? 400 : 200).end(JSON.stringify({ error }))
  })
  t.teardown(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const secret = new ClientSecret('seata', 'secret', ['client_secret_basic', 'client_secret_post'])
  const logIn = async (code: string) => (await secret.post(url, { method: 'POST' }, new URLSearchParams({ code }))).ok
  t.deepEqual([await logIn('a'), await logIn('b')], [false, true])
})
