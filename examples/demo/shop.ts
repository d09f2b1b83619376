// The services of the demo, and their problems: a slow service in each phase, a hot row and declined payments. Instead of working, they wait.
import { randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '../../plugin/client/index.ts'
import { openStock, RowLocked } from './stock.ts'

/** The two sales differ only in that `flash-sale` has a limit: see run.ts. */
const ON_SALE = { clearance: 1, 'flash-sale': 2 }

/** The console shows the `code` of an error as the reason of the rollback. */
class Declined extends Error {
  readonly code = randomInt(4) === 0 ? 'CARD_EXPIRED' : 'CARD_DECLINED'
}

const work = (ms: number) => sleep(ms * (0.5 + Math.random()))
const anyProduct = () => randomInt(3, 10_000)

/** Resolves with a function that runs the next transaction. */
export async function openShop(port: number): Promise<() => Promise<void>> {
  const connect = (applicationId: string) => createClient({ applicationId, servers: [`127.0.0.1:${port}`] })

  /** A service with one TCC action. A real one would get the XID in an HTTP header. */
  async function service(name: string, action: string, commitMs: () => number, prepareMs = () => 12) {
    const seata = await connect(name)
    const call = seata.tcc(action, {
      fence: false,
      prepare: () => work(prepareMs()),
      commit: () => work(commitMs()),
      rollback: () => work(8)
    })
    return (xid: string) => seata.join(xid, () => call(undefined))
  }

  let commits = 0
  const addPoints = await service('points', 'addPoints', () => (commits++ % 8 === 0 ? 700 : 30))
  let payments = 0
  const pay = await service('payment', 'pay', () => 15)
  const checkRisk = await service(
    'risk',
    'checkRisk',
    () => 5,
    () => (payments++ % 7 === 0 ? 800 : 20)
  )
  const updateStock = await openStock(port)
  const orders = await connect('orders')

  const checkout = (isDeclined: boolean) =>
    orders.transaction({ name: 'checkout' }, async ({ xid }) => {
      await updateStock(xid, anyProduct())
      await checkRisk(xid)
      await pay(xid)
      if (isDeclined) throw new Declined()
      await addPoints(xid)
    })
  const buy = (name: keyof typeof ON_SALE) =>
    orders.transaction({ name }, async ({ xid }) => {
      await updateStock(xid, ON_SALE[name])
      await work(180)
      await pay(xid)
    })
  const rush = (name: keyof typeof ON_SALE) => Promise.all([buy(name), buy(name), buy(name)])
  const refund = () =>
    orders.transaction({ name: 'refund' }, async ({ xid }) => {
      await updateStock(xid, anyProduct())
      await pay(xid)
    })

  let customers = 0
  return async () => {
    const turn = customers++ % 24
    try {
      if (turn === 1) await rush('clearance')
      else if (turn === 13) await rush('flash-sale')
      else if (turn % 4 === 2) await refund()
      else await checkout(turn === 11)
    } catch (error) {
      if (!(error instanceof Declined || error instanceof RowLocked)) console.error(String(error))
    }
  }
}
