// What a gateway says if no node makes a change of the members.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import { changeMembersOf } from '../../../../plugin/admin/cluster/change-members.ts'

test('a change may still be made if the answer of any node was lost, but not if all have refused', async (t) => {
  const servers = [
    createServer(({ socket }) => socket.destroy()),
    createServer((_, reply) => reply.writeHead(404).end())
  ]
  const [silent, old] = await Promise.all(
    servers.map(async (server, i) => {
      await once(server.listen(0, '127.0.0.1'), 'listening')
      t.teardown(() => server.close().closeAllConnections())
      return { node: `n${i}`, up: true, http: `127.0.0.1:${(server.address() as AddressInfo).port}` }
    })
  )
  const said = async (...nodes: unknown[]) =>
    (await changeMembersOf({ httpOf: () => '', nodes: () => nodes } as never, '')!('n1', 'operator', '')).message
  t.regex(await said(silent, old), /upgrade it\. The change may still be made/)
  t.regex(await said(old), /upgrade it$/)
  t.is(await said(), 'no node can be reached')
})
