// The console of a Java server lists transactions by their status, and these go on while it is asked.
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import { JavaConsole } from '../../../gateway/java/java-console.ts'
import type { JavaUpstream } from '../../../gateway/java/java-upstream.ts'
import { parseJavaUrl } from '../../../gateway/java/java-url.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'

test('a transaction is not missed when its status changes between two questions', async (t) => {
  // It goes on to the next status after so many answers.
  for (const path of [
    [GlobalStatus.Rollbacking, GlobalStatus.RollbackRetrying, GlobalStatus.RollbackFailed],
    [GlobalStatus.TimeoutRollbacking, GlobalStatus.TimeoutRollbackRetrying]
  ]) {
    for (let pace = 1; pace < 12; pace++) {
      let asked = 0
      const answer = ({ url }: IncomingMessage, response: ServerResponse) => {
        const status = path[Math.min(path.length - 1, Math.floor(asked++ / pace))]
        const isHere = new URL(url!, 'http://h').searchParams.get('status') === String(status)
        const session = { xid: 'x', transactionServiceGroup: 'orders', beginTime: 0, timeout: 0 }
        const data = isHere ? [{ ...session, branchSessionVOs: [{ branchType: 'AT' }] }] : []
        response.end(JSON.stringify({ code: '200', total: data.length, data }))
      }
      // Questions that come together are answered in the worst order.
      const waiting: (() => void)[] = []
      const server = createServer((request, response) => {
        waiting.push(() => answer(request, response))
        setTimeout(() => waiting.pop()!(), 10)
      })
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
      t.teardown(() => server.close())
      const { port } = server.address() as AddressInfo
      const url = parseJavaUrl(`java:file://127.0.0.1:1?http=${port}`)
      const upstream = { url, servers: [{ address: '', up: true, trouble: '' }] } as unknown as JavaUpstream
      t.is((await new JavaConsole(upstream).open(['orders'])).open, 1, `${path} after every ${pace} answers`)
    }
  }
})
