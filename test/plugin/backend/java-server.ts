// A fake Java server with a console, for apps that have one behind them.
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { ExecutionContext } from 'ava'
import { type Runtime, systemRuntime } from '../../../tc-core/base/runtime.ts'
import { FakeServer } from '../../gateway/java/fake-server.ts'

/**
 * Returns its URL.
 * @param sessions what its console lists; null if the console does not answer
 */
export async function startJava(
  t: ExecutionContext,
  sessions: () => readonly object[] | null = () => [],
  version = '2.0.0'
) {
  const listening = Promise.withResolvers<AddressInfo>()
  const runtime: Runtime = {
    ...systemRuntime,
    server: (accept) => {
      const server = systemRuntime.server((stream) => {
        // The gateway may reset its connections when it stops.
        stream.on('error', () => {})
        accept(stream)
      })
      t.teardown(() => server.close())
      const listen = (_: number, host: string) => {
        const at = server.listen(0, host)
        listening.resolve(at)
        return at
      }
      return { listen, close: () => server.close() }
    }
  }
  new FakeServer(runtime, '127.0.0.1').version = version
  const console = createServer((_, response) => {
    const data = sessions()
    if (data) response.end(JSON.stringify({ code: '200', total: data.length, data }))
  })
  await new Promise<void>((resolve) => console.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    console.closeAllConnections()
    console.close()
  })
  const { port } = console.address() as AddressInfo
  return `java:file://127.0.0.1:${(await listening.promise).port}?http=${port}`
}
