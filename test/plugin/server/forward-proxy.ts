// An HTTP proxy for tests. It forwards requests and opens tunnels, only to this machine.
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { pipeline } from 'node:stream'
import type { TestContext } from '../../support/context.ts'

const LOGIN = 'me:Qm7proxy'

export class ForwardProxy {
  /** The ports that it was asked for. */
  readonly ports = new Set<number>()
  /** What it does when it is asked for a tunnel. */
  tunnels: 'open' | 'refuse' | 'ignore' = 'open'
  /** With the login that it demands. */
  url = ''

  static async start(t: TestContext): Promise<ForwardProxy> {
    const proxy = new ForwardProxy()
    const isKnown = (header?: string) => header === `Basic ${btoa(LOGIN)}`
    const server = createServer((asked, response) => {
      const { method, headers } = asked
      const { port, pathname, search } = new URL(asked.url!)
      proxy.ports.add(Number(port))
      if (!isKnown(headers['proxy-authorization'])) return void response.writeHead(407).end()
      const options = { host: '127.0.0.1', port, path: `${pathname}${search}`, method, headers, agent: false }
      const sent = request(options, (answer) => answer.pipe(response.writeHead(answer.statusCode!, answer.headers)))
      asked.pipe(sent).on('error', () => response.destroy())
    })
    server.on('connect', ({ url, headers }, socket) => {
      const port = Number(url!.split(':').at(-1))
      proxy.ports.add(port)
      socket.on('error', () => {})
      t.teardown(() => socket.destroy())
      if (proxy.tunnels === 'ignore') return
      if (proxy.tunnels === 'refuse' || !isKnown(headers['proxy-authorization']))
        return void socket.end('HTTP/1.1 403 Forbidden\r\n\r\n')
      socket.write('HTTP/1.1 200 OK\r\n\r\n')
      pipeline(socket, connect(port, '127.0.0.1'), socket, () => {})
    })
    t.teardown(() => server.close().closeAllConnections())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    proxy.url = `http://${LOGIN}@127.0.0.1:${(server.address() as AddressInfo).port}`
    return proxy
  }

  /** The variables that tell a child process to use it. */
  get env(): NodeJS.ProcessEnv {
    const lower = { http_proxy: undefined, https_proxy: undefined, no_proxy: undefined }
    return { ...lower, NODE_USE_ENV_PROXY: '1', HTTP_PROXY: this.url, HTTPS_PROXY: this.url, NO_PROXY: '' }
  }
}
