// What the commands say if the gateway ends during an answer.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import { ApiClient } from '../../../../plugin/commands/operate/api-client.ts'

test('an answer that ends too early is not taken for a complete one', async (t) => {
  const server = createServer((_request, response) => {
    response.write('{"a":1}\n{"a"', () => response.destroy())
  })
  t.teardown(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const at = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const lines: unknown[] = []
  await t.throwsAsync(
    async () => {
      for await (const line of new ApiClient(at).lines('/act', {})) lines.push(line)
    },
    { message: new RegExp(`^the connection to ${at} has ended .*, so the list is not complete$`) }
  )
  t.deepEqual(lines, [{ a: 1 }])
})
