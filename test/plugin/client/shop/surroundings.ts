// What the shop of the manual talks to: a payment provider with a carrier and a mailer, and a load balancer for each service.
import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { TestContext } from '../../../support/context.ts'
import { realSleep } from '../../../support/eventually.ts'

async function serve(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer({ keepAliveTimeout: 600_000 }, listener).listen(0, '127.0.0.1')
  t.teardown(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** A card is `expired` or `valid`, followed by how many ms its payment takes. */
export async function startProvider(t: TestContext, onCharge: (order: string) => void) {
  /** By idempotency key. A refund that comes too early does nothing. */
  const charges = new Map<string, { id: string; price: number }>()
  const [orders, refunded] = [new Map<string, string>(), new Set<unknown>()]
  const [mails, parcels] = [new Map<string, string>(), new Map<string, string>()]
  async function answer(incoming: IncomingMessage): Promise<boolean> {
    const { key, id, price, card } = (await json(incoming)) as any
    if (incoming.url === '/refund') return refunded.add(orders.get(key)) && charges.delete(key)
    if (incoming.url === '/mail') return Boolean(mails.set(key, id))
    if (incoming.url === '/ship') return Boolean(parcels.set(key, id))
    const [kind, ms = 0] = card.split(' ')
    orders.set(key, id)
    onCharge(id)
    await realSleep(Number(ms))
    return kind === 'valid' && Boolean(charges.set(key, { id, price }))
  }
  const origin = await serve(t, async (incoming, response) => response.end(String(await answer(incoming))))
  const module = `const post = async (path, body) => (await fetch('${origin}' + path, { method: 'POST', body: JSON.stringify(body) })).json()
    export const payments = { charge: (payment, key) => post('/charge', { ...payment, key }), refundIfCharged: (key) => post('/refund', { key }) }
    export const carrier = { book: (id, key) => post('/ship', { id, key }) }
    export const mailer = { send: ({ id }, key) => post('/mail', { id, key }) }`
  return { charges, mails, parcels, refunded, module }
}

/** It repeats nothing. `sent` counts the requests for each replica. */
export async function startBalancer(t: TestContext) {
  const replicas: { origin: string; sent: number }[] = []
  let turn = 0
  const origin = await serve(t, (incoming, response) => {
    const replica = replicas[turn++ % replicas.length]!
    replica.sent++
    const options = { method: incoming.method, headers: { ...incoming.headers, connection: 'close' }, agent: false }
    const outgoing = request(replica.origin + incoming.url, options, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers))
    )
    incoming.pipe(outgoing).on('error', ({ message }) => response.writeHead(502).end(JSON.stringify({ message })))
  })
  return { origin, replicas }
}
