// Which actions are rolled back while the compensation of a later saga step keeps failing.
import test, { type ExecutionContext } from 'ava'
import { startApp } from '../../../support/app.ts'
import { eventually } from '../../../support/eventually.ts'
import { startClient } from '../../../support/node-client.ts'

type Work = () => Promise<unknown>

/** Two services with the same actions. The input of each names a piece of `nested` work for its phase one. */
async function start(t: ExecutionContext) {
  const { app, port } = await startApp(t, { routes: 'none', retryPeriod: 10 })
  const state = { undone: [] as string[], refunds: 0, isDown: true, nested: {} as Record<string, Work> }
  async function service(applicationId: string) {
    const seata = (await startClient(t, port, { applicationId })).api
    const run = (name: string) => state.nested[name]?.()
    const undo = (name: string) => void state.undone.push(name)
    function refund(name: string) {
      state.refunds++
      if (state.isDown) throw new Error('the provider is down')
      undo(name)
    }
    const action = { fence: false, prepare: run, commit() {}, rollback: undo } as const
    return {
      seata,
      reserve: seata.tcc('reserve', action),
      bundle: seata.tcc('bundle', { ...action, nested: 'join' }),
      note: seata.step('note', { fence: false, effects: 'local', run, compensate: undo }),
      credit: seata.step('credit', { fence: false, effects: 'local', run, compensate: refund }),
      charge: seata.step('charge', { fence: false, effects: 'external', run, compensate: refund })
    }
  }
  const [shop, bank] = [await service('shop'), await service('bank')]
  const chargeAtBank = () => bank.seata.join(shop.seata.current()!.xid, () => bank.charge('card'))
  const isOver = () => app.seata.health().fragments.every((one) => 'transactions' in one && one.transactions === 0)
  return { state, shop, bank, chargeAtBank, isOver }
}

type Site = Awaited<ReturnType<typeof start>>

/** The calls of an order, and what is undone during the outage and after it. */
const CASES: Record<string, [order: (site: Site) => Work[], during: string[], after: string[]]> = {
  'actions pass a failing refund, up to the next step': [
    ({ shop }) => [
      () => shop.reserve('first'),
      () => shop.note('note'),
      () => shop.bundle('box'),
      () => shop.reserve('tea'),
      () => shop.charge('card')
    ],
    ['tea', 'box'],
    ['card', 'note', 'first']
  ],
  'an action passes the refund of another service': [
    ({ shop, chargeAtBank }) => [() => shop.reserve('tea'), chargeAtBank],
    ['tea'],
    ['card']
  ],
  'no action passes a step with local effects': [
    ({ shop }) => [() => shop.reserve('tea'), () => shop.credit('points')],
    [],
    ['points', 'tea']
  ],
  'an action waits for a step that is nested in it': [
    ({ shop, state }) => {
      state.nested.box = () => shop.charge('card')
      return [() => shop.bundle('box')]
    },
    [],
    ['card', 'box']
  ],
  'an action waits for a step of another service that is nested in it': [
    ({ shop, state, chargeAtBank }) => {
      state.nested.box = chargeAtBank
      return [() => shop.bundle('box')]
    },
    [],
    ['card', 'box']
  ]
}

for (const [title, [order, during, after]] of Object.entries(CASES)) {
  test(title, async (t) => {
    const site = await start(t)
    const { state, shop } = site
    const failing = shop.seata.transaction({}, async () => {
      for (const work of order(site)) await work()
      throw new Error('declined')
    })
    await t.throwsAsync(failing, { message: 'declined' })
    // The second refund begins a new pass, so the first pass has ended.
    await eventually(() => state.refunds >= 2)
    t.deepEqual(state.undone, during)
    state.isDown = false
    await eventually(() => state.undone.length === during.length + after.length)
    t.deepEqual(state.undone, [...during, ...after])
    // If the services left before their last answer, the coordinator would retry, and that would delay its stop.
    await eventually(site.isOver, 'the end of the transaction')
  })
}
