// An optional call that has failed lets its transaction commit, unless it has left a branch.
import { once } from 'node:events'
import { request as httpRequest } from 'node:http'
import { text } from 'node:stream/consumers'
import test, { type ExecutionContext } from 'ava'
import { ForeignBranches, MAX_NAMED, parseNaming } from '../../../../plugin/client/transactions/foreign-branches.ts'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { freePort } from '../../../support/ports.ts'
import { startScripted } from '../scripted-server.ts'
import { createService, HOUR_MS, sharedCoordinator, startCallee, startSeata, TRANSACTIONAL } from './service.ts'

const server = sharedCoordinator()

const SENDERS = {
  fetch: async (url: string) => (await fetch(url, { method: 'POST' })).text(),
  'node:http': async (url: string) => text((await once(httpRequest(url, { method: 'POST' }).end(), 'response'))[0])
}

/**
 * Three services call each other. A request's path lists its steps: a number of own branches, `call(STEPS)` for the next
 * service, or `may-TROUBLE(STEPS)` for an optional call that passes a proxy with that trouble.
 */
async function start(t: ExecutionContext, send = SENDERS.fetch) {
  const down = `http://127.0.0.1:${await freePort()}`
  let next = ''
  const services = []
  for (let depth = 0; depth < 3; depth++) {
    const target = next
    const { origin: proxy } = await startCallee(t, async ({ url, headers }, response) => {
      const [, trouble, steps] = url!.split('/')
      const passed = Object.entries(headers).filter(([name]) => /^(seata|tx_)/.test(name)) as [string, string][]
      if (trouble === 'unsent') return void response.writeHead(504).end()
      const answer = await fetch(`${target}/${steps}`, { method: 'POST', headers: passed })
      const told = Object.fromEntries([...answer.headers].filter(([name]) => name.startsWith('seata')))
      if (trouble === 'lost') response.destroy()
      else if (trouble === '504') response.writeHead(504).end()
      else if (trouble === 'cut') response.writeHead(200, told).write('a', () => response.destroy())
      else response.writeHead(answer.status, told).end()
    })
    const service = await createService(t, server(), { trust: () => true, propagateTo: [proxy, target || down, down] })
    const { app, work } = service
    app.post('/:steps', TRANSACTIONAL, async ({ params }: any, reply) => {
      for (const [step, trouble, inner] of params.steps.matchAll(
        /(?:call|may-(\w+))\(((?:[^()]|\([^()]*\))*)\)|\w+/g
      )) {
        if (step === 'refuse') return reply.code(409).send()
        if (inner === undefined) for (let count = Number(step); count > 0; count--) await work()
        else if (!trouble) await send(`${target}/${inner}`)
        else
          await app.seata
            .mayFail(() => send(`${trouble === 'down' ? down : proxy}/${trouble}/${inner}`))
            .catch(() => {})
      }
      return 'done'
    })
    next = await service.listen()
    services.push(service)
  }
  const all = services
  async function order(steps: string, headers = {}): Promise<{ status: number; fates: string; body: string }> {
    const before = all.map(({ xids }) => xids.length)
    const answer = await fetch(`${next}/${steps}`, { method: 'POST', headers })
    return {
      status: answer.status,
      body: await answer.text(),
      fates: 'tx_xid' in headers ? '' : await fatesSince(before)
    }
  }
  async function fatesSince(before: number[]): Promise<string> {
    const fates = all.flatMap(({ xids, fate }, i) => xids.slice(before[i]).map((_, index) => fate(before[i]! + index)))
    return [...new Set(await Promise.all(fates))].join()
  }
  return order
}

for (const [name, send] of Object.entries(SENDERS))
  test.serial(`${name}: a lost answer commits the order only if its call has left no branch`, async (t) => {
    const order = await start(t, send)
    for (const trouble of ['lost', '504', 'cut']) {
      for (const steps of ['1,may-X(0)', '2,call(2,call(2)),may-X(0),call(1)', 'call(1,may-X(0)),1'])
        t.like(await order(steps.replace('X', trouble)), { status: 200, fates: 'committed' }, `${trouble} ${steps}`)
      for (const steps of [
        '1,may-X(1)',
        'call(1),may-X(call(1)),call(1)',
        'call(1,may-X(1)),1',
        'may-X(1),may-fine(1)'
      ]) {
        const { body, ...result } = await order(steps.replace('X', trouble))
        t.deepEqual(result, { status: 503, fates: 'rolled back' }, `${trouble} ${steps}`)
        t.regex(body, /may have done its work/)
      }
    }
  })

/** An order calls a card service, whose route `/BRANCHES/NEXT` works, waits for `open`, and may redirect to NEXT. */
async function startCard(t: ExecutionContext) {
  const card = await createService(t, server(), { trust: () => true })
  let [hasWorked, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  card.app.post('/:branches/:next', TRANSACTIONAL, async ({ params }: any, reply) => {
    if (params.branches === '1') await card.work()
    hasWorked.resolve()
    await gate.promise
    return params.next === 'none' ? 'paid' : reply.redirect(`/${params.next}`, 303)
  })
  card.app.get('/receipt', async () => 'paid')
  card.app.get('/500', (_, reply) => void reply.code(500).send())
  card.app.get('/lost', ({ socket }) => void socket.destroy())
  const origin = await card.listen()
  const seata = await startSeata(t, server(), { propagateTo: [origin] })
  const order = (work: () => Promise<unknown>) => {
    hasWorked = Promise.withResolvers()
    gate = Promise.withResolvers()
    return seata.transaction({ timeout: HOUR_MS }, () => work().catch(() => {}))
  }
  return { card, origin, seata, order, worked: () => hasWorked.promise, open: () => gate.resolve() }
}

const MAY_HAVE_WORKED = { code: 'SEATA_ROLLED_BACK', message: /may have done its work/ }

test.serial('a call that outlasts the rejection of its mayFail commits no branch', async (t) => {
  const { card, origin, seata, order, worked, open } = await startCard(t)
  // This is how a circuit breaker times out: it rejects, and lets the call run on.
  const withTimeout = (send: () => Promise<unknown>) => () =>
    seata.mayFail(() => Promise.race([send(), worked().then(() => Promise.reject(new Error('slow')))])).finally(open)
  const nested = (url: string) => seata.mayFail(() => SENDERS.fetch(url))
  for (const [index, send] of [...Object.values(SENDERS), nested].entries()) {
    await order(withTimeout(() => send(`${origin}/0/none`)))
    await t.throwsAsync(order(withTimeout(() => send(`${origin}/1/none`))), MAY_HAVE_WORKED)
    t.is(await card.fate(index), 'rolled back')
  }
})

test.serial('an optional fetch that fails after a redirect commits no branch of its earlier hop', async (t) => {
  const { card, origin, seata, order, open } = await startCard(t)
  const pay = (path: string) =>
    order(() => {
      open()
      return seata.mayFail(() => SENDERS.fetch(origin + path))
    })
  for (const [index, next] of ['500', 'lost'].entries()) {
    await pay(`/0/${next}`)
    await t.throwsAsync(pay(`/1/${next}`), MAY_HAVE_WORKED)
    t.is(await card.fate(index), 'rolled back')
  }
  await pay('/1/receipt')
  t.is(await card.fate(2), 'committed')
})

test.serial('an optional service that is down, unreached or refuses lets the order commit', async (t) => {
  const order = await start(t)
  for (const optional of ['may-down(1)', 'may-unsent(1)', 'may-fine(refuse)', 'may-fine(1)', 'may-lost(refuse)'])
    t.like(await order(`1,call(1,call(1)),${optional},call(1)`), { status: 200, fates: 'committed' }, optional)
})

test.serial(`an answer names ${MAX_NAMED} branches, and further ones count only beside a failed call`, async (t) => {
  const order = await start(t)
  t.like(await order(`call(${MAX_NAMED}),may-lost(0)`), { status: 200, fates: 'committed' })
  t.like(await order(`call(${MAX_NAMED + 1}),may-lost(0)`), { status: 503, fates: 'rolled back' })
  t.like(await order(`call(${MAX_NAMED + 1}),may-down(0)`), { status: 200, fates: 'committed' })
})

test.serial('a service whose caller reads no names of branches asks the coordinator itself', async (t) => {
  const [order, seata] = [await start(t), await startSeata(t, server())]
  const asJava = (steps: string) =>
    seata.transaction({ timeout: HOUR_MS }, async ({ xid }) => {
      const outside = { propagation: 'notSupported' } as const
      return (await seata.transaction(outside, () => order(steps, { tx_xid: xid }))).status
    })
  t.is(await asJava('1,call(1),may-lost(0)'), 200)
  // The caller ignores the status, so only the veto can stop its commit.
  for (const steps of ['may-lost(1)', 'call(may-504(1))'])
    await t.throwsAsync(asJava(steps), { code: 'SEATA_ROLLED_BACK' })
})

test.serial('a branch that comes after the check turns the commit into a rollback', async (t) => {
  const back = await createService(t, server())
  await back.app.ready()
  const { origin } = await startCallee(t, (_, response) => response.writeHead(504).end())
  const seata = await startSeata(t, server(), { propagateTo: [origin] })
  const order = seata.transaction({ timeout: HOUR_MS }, async ({ foreignBranches, xid }: any) => {
    const find = foreignBranches.findLasting.bind(foreignBranches)
    foreignBranches.findLasting = () => find().finally(() => back.app.seata.join(xid, back.work))
    await seata.mayFail(() => SENDERS.fetch(origin))
  })
  await t.throwsAsync(order, { code: 'SEATA_ROLLED_BACK', message: /late branch/ })
  t.is(await back.fate(), 'rolled back')
})

test.serial(
  "Seata's server cannot rule a branch out, so only a call that certainly did nothing is optional",
  async (t) => {
    const java = await startScripted(t, systemRuntime)
    java.script.GlobalStatus = () => ({ globalStatus: GlobalStatus.Begin })
    const { origin } = await startCallee(t, ({ url }, response) =>
      response.writeHead(500, url === '/told' ? { 'seata-no-work': 'true' } : {}).end()
    )
    const down = `http://127.0.0.1:${await freePort()}`
    const seata = await startSeata(t, java.address, { propagateTo: [origin, down] })
    const order = (url: string) => seata.transaction({}, () => seata.mayFail(() => SENDERS.fetch(url)).catch(() => {}))
    for (const url of [down, `${origin}/told`]) await order(url)
    await t.throwsAsync(order(origin), { code: 'SEATA_ROLLED_BACK', message: /Seata's server never does/ })
    t.is(java.named('GlobalCommit').length, 2)
  }
)

test('the check waits for an XA branch that is being given up, but not for ever', async (t) => {
  for (const [findings, expected, waited] of [
    [['none'], 'none', 0],
    [['found', 'none'], 'found', 0],
    [['unclear', 'unclear', 'none'], 'none', 30],
    [[], 'unclear', 1_270]
  ] as const) {
    let [asked, total] = [0, 0]
    const coordinator = {
      findForeignBranch: async () => findings[asked++] ?? 'unclear',
      pause: async (ms: number) => void (total += ms)
    }
    const finding = await new ForeignBranches({ xid: 'x', isLauncher: true }, coordinator).findLasting()
    t.deepEqual([finding, total], [expected, waited])
  }
})

test('only ids are taken from an answer, because they go into the commit request', (t) => {
  t.deepEqual(parseNaming(`only,7,work=x,,8;9,${'1'.repeat(20)},10`), { ids: ['7', '10'], forbidsOthers: true })
  t.deepEqual(parseNaming('7,only'), { ids: ['7'], forbidsOthers: false })
})
