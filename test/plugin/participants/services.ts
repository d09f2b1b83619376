// Services for the tests of HTTP participants: the file that names them, a server for their callbacks, and their requests to a gateway.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { renameSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { TestContext } from '../../support/context.ts'
import { temporaryDirectory } from '../../support/directory.ts'

export const newSecret = (bytes = 32) => `whsec_${randomBytes(bytes).toString('base64')}`

export function participantsFile(t: TestContext, content: object | string): string {
  const path = join(temporaryDirectory(t), 'participants.yaml')
  replaceFile(path, content)
  return path
}

export function replaceFile(path: string, content: object | string): void {
  writeFileSync(`${path}.new`, typeof content === 'string' ? content : JSON.stringify(content))
  renameSync(`${path}.new`, path)
}

export interface Received {
  readonly path: string
  readonly headers: IncomingHttpHeaders
  readonly body: string
}

export interface CallbackServer {
  readonly url: string
  readonly secrets: string[]
  readonly received: Received[]
  /** How the next callbacks are answered: with a status, or by a function. After them, with 204. */
  readonly answers: (number | ((response: ServerResponse) => void))[]
}

export async function startCallbackServer(t: TestContext): Promise<CallbackServer> {
  const received: Received[] = []
  const answers: CallbackServer['answers'] = []
  const server = createServer(async (request, response) => {
    received.push({ path: request.url!, headers: request.headers, body: await text(request) })
    const answer = answers.shift() ?? 204
    if (typeof answer === 'number') response.writeHead(answer).end()
    else answer(response)
  })
  t.teardown(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/callback`
  return { url, secrets: [newSecret()], received, answers }
}

export interface Answer {
  readonly status: number
  readonly [field: string]: any
}

/** What a service asks of the gateway whose HTTP routes are at this port. */
export function serviceAt(port: number, headers: Record<string, string> = {}) {
  async function request(method: string, path: string, body?: object | string): Promise<Answer> {
    const json = typeof body === 'object' ? JSON.stringify(body) : body
    const init = { method, body: json, headers: { ...headers, ...(json && { 'content-type': 'application/json' }) } }
    const response = await fetch(`http://127.0.0.1:${port}${path}`, init)
    return { ...((await response.json()) as object), status: response.status }
  }
  const pathOf = (xid: string) => `/transactions/${encodeURIComponent(xid)}`
  return {
    request,
    begin: async (options: object = { timeout: 600_000 }): Promise<string> =>
      (await request('POST', '/transactions', options)).xid,
    register: (xid: string, body: object | string = { participant: 'stock' }) =>
      request('POST', `${pathOf(xid)}/branches`, body),
    commit: (xid: string) => request('POST', `${pathOf(xid)}/commit`),
    rollback: (xid: string) => request('POST', `${pathOf(xid)}/rollback`),
    status: (xid: string) => request('GET', pathOf(xid))
  }
}
