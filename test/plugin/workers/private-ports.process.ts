// The HTTP ports at which the workers of `start` reach each other serve nobody else.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import { PrivateTls } from '../../../plugin/server/private-tls.ts'
import { parseAddress } from '../../../tc-core/base/address.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { send } from '../security/http.ts'
import { WorkersProcess } from './servers.ts'

const canConnect = (secret: string, port: number) =>
  new Promise<boolean>((resolve) =>
    new PrivateTls(secret).connect(
      { hostname: '127.0.0.1', port: String(port), protocol: 'http:' },
      (error, socket) => {
        socket?.destroy()
        resolve(error === null)
      }
    )
  )

test('only who has the secret can connect', async (t) => {
  const server = createServer()
  t.teardown(() => server.close())
  new PrivateTls('the secret').protect(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  t.true(await canConnect('the secret', port))
  t.false(await canConnect('a guess', port))
})

longTest('the ports of each gateway and node answer the workers, and no plain request', async (t) => {
  const server = new WorkersProcess(t, 2, 'memory:')
  await server.ready()
  const gateways = async () => (await server.get<{ gateways: { control: string }[] }>('/api/v1/cluster')).gateways
  await eventually(async () => (await gateways()).length === 2, 'both gateways')
  const [node] = await server.nodes()
  const addresses = [...(await gateways()).map(({ control }) => control), ...node!.members.map(({ http }) => http)]
  t.is(new Set(addresses).size, 4)
  for (const address of addresses) {
    const { port } = parseAddress(address)!
    await t.throwsAsync(send(port, 'GET', '/health'), undefined, address)
    t.false(await canConnect('', port), address)
  }
  t.like(await server.get('/api/v1/clients'), { unavailable: [] })
})
