// examples/shop with its real databases and services: as its README shows it, and with processes that are killed under load.
import { readFileSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import type { ExecutionContext } from 'ava'
import type { Order } from '../../examples/shop/orders.ts'
import { type Books, type Service, Shop } from '../../examples/shop/shop.ts'
import { startCallee } from '../plugin/client/routes/service.ts'
import { eventually } from '../support/eventually.ts'
import { freeze } from '../support/freeze.ts'
import { longTest } from '../support/long-test.ts'
import { NodeProgram } from '../support/processes.ts'

longTest('shop: one order commits, one is rolled back everywhere, and each is one trace', async (t) => {
  const program = new NodeProgram(t, ['examples/shop/run.ts'])
  // Teardowns run in reverse order. The one of NodeProgram would leave the services running.
  t.teardown(() => program.kill('SIGTERM'))
  await program.line(/^ready/m)
  const readme = readFileSync(new URL('../../examples/shop/README.md', import.meta.url), 'utf8')
  const shapeOf = (output: string) =>
    /stock \d.*(?=orders: POST)/s
      .exec(output)![0]
      .replace(/transaction \S+|trace \w+: \d+/g, '…')
      .split(/\s*\n\s*/)
  t.deepEqual(shapeOf(program.stdout), shapeOf(readme))
  t.is((await program.kill('SIGINT')).code, 0)
})

/**
 * Not MariaDB: if it dies during a local commit, Seata's Java client reports the branch as failed although the commit may have happened, and no
 * coordinator rolls such a branch back.
 */
const VICTIMS: readonly Service[] = ['gateway', 'orders', 'payment', 'shipping', 'coordinator', 'postgres']
const PHASES = ['open', 'committing', 'rolling-back'] as const
const CALLERS = 4
const RISKY_QUANTITY = 11
/** Java's client looks for a lost coordinator only once a minute at first. */
const RECOVERY_MS = 240_000

/** Places orders, and remembers what their callers were told. */
class Customers {
  readonly thanked = new Set<string>()
  readonly refused = new Set<string>()
  readonly #shop: Shop
  #orders = 0

  constructor(shop: Shop) {
    this.#shop = shop
  }

  async place(details: Omit<Order, 'order'>, prefix = 'order'): Promise<void> {
    const order = `${prefix}-${this.#orders++}`
    const { status } = await this.#shop.order({ ...details, order })
    ;(status === 201 ? this.thanked : this.refused).add(order)
  }

  /** Returns a function that ends the load. */
  load(): () => Promise<unknown> {
    let isOn = true
    const callers = Array.from({ length: CALLERS }, async () => {
      while (isOn) {
        const n = this.#orders
        const quantity = n % 3 === 0 ? RISKY_QUANTITY : 1 + (n % 4)
        await this.place({
          customer: 1 + (n % 19),
          item: 1 + (n % 17),
          quantity,
          address: n % 7 === 0 ? 'nowhere' : 'here'
        })
      }
    })
    return () => {
      isOn = false
      return Promise.all(callers)
    }
  }
}

/** Stands between gateway and order service. It holds back the answer to a probe: all its branches are prepared then, and it is not decided. */
async function startGate(t: ExecutionContext, shop: Shop) {
  let onProbe = (_xid: string, pass: () => void) => pass()
  const { origin } = await startCallee(t, async (request, response) => {
    try {
      const body = await text(request)
      const headers = { 'content-type': 'application/json', tx_xid: request.headers.tx_xid as string }
      const answer = await fetch(shop.url('orders') + request.url, { method: 'POST', headers, body })
      const result = await answer.text()
      const pass = () => void response.writeHead(answer.status, { 'content-type': 'application/json' }).end(result)
      if (body.includes('probe') && result.includes('"xid"')) onProbe(headers.tx_xid, pass)
      else pass()
    } catch {
      response.destroy()
    }
  })
  await shop.programs.get('gateway')!.kill()
  await shop.programs.get('gateway')!.start({ ORDERS_URL: origin })

  /** Further attempts of the probe pass. */
  async function hold(place: () => Promise<unknown>) {
    const held = Promise.withResolvers<{ xid: string; pass(): void }>()
    onProbe = (xid, pass) => {
      onProbe = (_, pass) => pass()
      held.resolve({ xid, pass })
    }
    const answered = place()
    return { ...(await held.promise), answered }
  }
  return { origin, hold }
}

const sum = (numbers: number[]) => numbers.reduce((a, b) => a + b, 0)
const idsOf = (rows: { order: string }[]) => rows.map(({ order }) => order).sort()

function checkBooks(t: ExecutionContext, before: Books, after: Books, customers: Customers): void {
  const money = ({ accounts, payments }: Books) =>
    sum([...accounts.map((row) => row.balance), ...payments.map((row) => row.amount)])
  const goods = ({ stock, orders }: Books) =>
    sum([...stock.map((row) => row.available), ...orders.map((row) => row.quantity)])
  t.is(money(after), money(before))
  t.is(goods(after), goods(before))
  t.true(after.orders.every(({ confirmed, quantity }) => confirmed && quantity < RISKY_QUANTITY))
  t.true(after.shipments.every(({ state }) => state === 'shipped'))
  const ordered = idsOf(after.orders)
  t.deepEqual(idsOf(after.payments), ordered)
  t.deepEqual(idsOf(after.shipments), ordered)
  t.deepEqual(idsOf(after.mails), ordered)
  t.deepEqual([...customers.thanked].sort(), ordered)
}

longTest('shop: each process is killed in each phase under load; money and stock add up', async (t) => {
  const shop = new Shop()
  t.teardown(() => shop.stop())
  await shop.start()
  const before = await shop.books()
  const gate = await startGate(t, shop)
  const customers = new Customers(shop)
  const stageOf = async (xid: string) =>
    (await shop.get<{ stage: string }>('console', `/api/v1/transactions/${encodeURIComponent(xid)}`)).stage
  const endLoad = customers.load()
  t.teardown(endLoad)

  for (const name of VICTIMS) {
    for (const phase of PHASES) {
      const details = {
        customer: 20,
        item: 20,
        quantity: phase === 'rolling-back' ? RISKY_QUANTITY : 1,
        address: 'here'
      }
      const probe = await gate.hold(() => customers.place(details, 'probe'))
      const victim = shop.programs.get(name)!
      // A participant that stands still keeps phase two from ending.
      const frozen = shop.programs.get(name === 'payment' || name === 'shipping' ? name : 'orders')!
      if (phase !== 'open') {
        await freeze(frozen.pid!)
        probe.pass()
        await eventually(async () => (await stageOf(probe.xid)) !== 'open', 'the decision')
      }
      t.is(await stageOf(probe.xid), phase, name)
      await victim.kill()
      frozen.signal('SIGCONT')
      if (phase === 'open') probe.pass()
      await victim.start(name === 'gateway' ? { ORDERS_URL: gate.origin } : {})
      await probe.answered
    }
  }

  const { size } = customers.thanked
  await eventually(() => customers.thanked.size > size + CALLERS, 'new orders', RECOVERY_MS)
  await endLoad()
  await eventually(() => shop.isSettled(), 'the end of all transactions', RECOVERY_MS)
  await eventually(
    () => shop.books().then(({ mails, orders }) => mails.length >= orders.length),
    'the mails',
    RECOVERY_MS
  )
  checkBooks(t, before, await shop.books(), customers)
  t.log(`${customers.thanked.size} orders committed, ${customers.refused.size} rolled back`)
})
