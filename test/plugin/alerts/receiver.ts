// A receiver of alerts that answers as the test wants.

import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Alert } from '../../../plugin/alerts/alert.ts'
import type { TestContext } from '../../support/context.ts'

export function alertOf(fields: Partial<Alert> = {}): Alert {
  const at = new Date().toISOString()
  return {
    id: 'id',
    problem: 'shop/transactions',
    state: 'open',
    title: 'The title',
    text: 'The text',
    cluster: 'shop',
    since: at,
    at,
    subjects: [],
    count: 0,
    sender: 'n1',
    ...fields
  }
}

export interface Received {
  /** The path and the query. */
  readonly url: string
  readonly headers: IncomingMessage['headers']
  readonly body: string
  readonly message: Record<string, string> & { subjects: string[]; count: number }
  /** Unix ms. */
  readonly at: number
}

export class Receiver {
  readonly received: Received[] = []
  /** The status of the next answers; 0: it does not answer. */
  status = 204
  headers: Record<string, string> = {}
  answer: (request: Received) => string = () => ''
  url = ''

  static async start(t: TestContext): Promise<Receiver> {
    const receiver = new Receiver()
    const server = createServer(async (request, response) => {
      const body = await text(request)
      const { headers, url = '' } = request
      const received = { url, headers, body, message: JSON.parse(body), at: Date.now() }
      receiver.received.push(received)
      if (receiver.status > 0) response.writeHead(receiver.status, receiver.headers).end(receiver.answer(received))
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    t.teardown(() => {
      server.closeAllConnections()
      server.close()
    })
    receiver.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/alerts`
    return receiver
  }

  /** `open no-leader`, in the order of arrival. */
  get words(): string[] {
    return this.received.map(({ message }) => `${message.state} ${message.problem!.split('/').at(-1)}`)
  }

  /** The alerts about one kind of problem. */
  about(kind: string) {
    return this.received.filter(({ message }) => message.problem!.endsWith(`/${kind}`))
  }
}
