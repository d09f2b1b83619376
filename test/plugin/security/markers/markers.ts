// Gives every secret a marker of its own, and finds these markers in whatever a process puts out.
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { TestContext } from '../../../support/context.ts'

/** By name of the secret. A marker has only letters and digits, so the escapes of URLs, JSON and HTML leave it as it is. */
const markers = new Map<string, string>()

export function marker(name: string): string {
  markers.set(name, `k${hash('sha256', name).slice(0, 31)}`)
  return markers.get(name)!
}

/** Also as a part of a longer text in Base64, in each of its three alignments. */
function encodingsOf(plain: string): string[] {
  const bytes = Buffer.from(plain)
  const base64 = [0, 1, 2].map((skip) => bytes.toString('base64', skip, skip + 18))
  return [plain.slice(0, 16), plain.slice(16), bytes.toString('hex'), bytes.join(), ...base64]
}

/** Each secret that is in one of these outputs, with the text around it. */
export function leaksIn(outputs: Record<string, string>): string[] {
  return Object.entries(outputs).flatMap(([place, output]) =>
    [...markers].flatMap(([name, plain]) => {
      const at = Math.max(...encodingsOf(plain).map((form) => output.indexOf(form)))
      return at < 0 ? [] : `${name} in ${place}: ${output.slice(Math.max(0, at - 200), at + 40)}`
    })
  )
}

/** An HTTP server that keeps the bodies that it gets. With `isRefusing`, it answers 401 and quotes the login, as some servers do. */
export async function startMock(t: TestContext, isRefusing = false) {
  const mock = { at: '', port: 0, bodies: '', requests: 0, isRefusing }
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => '')
    mock.bodies += body
    mock.requests++
    if (!mock.isRefusing) return void response.end('{}')
    const { authorization = '', 'x-consul-token': token = '' } = request.headers
    response.writeHead(401).end(`refused ${authorization} ${token} ${request.url} ${body.slice(0, 200)}`)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  return Object.assign(mock, { port, at: `127.0.0.1:${port}` })
}
