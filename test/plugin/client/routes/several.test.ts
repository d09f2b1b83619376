// The rules of joined requests also hold with several writers, hops and actions, in every order.
import { hash } from 'node:crypto'
import test from 'ava'
import { Agent, interceptors, request } from 'undici'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { MessageType } from '../../../../tc-core/wire/messages/codes.ts'
import { BranchReportResult } from '../../../../tc-core/wire/messages/index.ts'
import { VETO } from '../../../../tc-core/wire/own-client.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { sequencesOf } from '../../../support/sequences.ts'
import { failed, startScripted } from '../scripted-server.ts'
import { createService, HOUR_MS, sharedCoordinator, startCallee, startSeata, TRANSACTIONAL } from './service.ts'

const server = sharedCoordinator()
const TRUSTING = { trust: () => true }
const outcomeOf = (transaction: Promise<unknown>) =>
  transaction.then(
    () => 'committed',
    ({ code }) => code
  )

test('a plain route is refused if its service is any of the writers', async (t) => {
  const bills = await createService(t, server(), { ...TRUSTING, applicationId: 'bills' })
  bills.app.get('/', async () => 'old rows')
  const plain = await bills.listen()
  // Answers as a replica of the service in its path does after a write with XA.
  const { origin: writer } = await startCallee(t, ({ url }, response) =>
    response.writeHead(200, { 'seata-writers': hash('sha256', url!.slice(1), 'base64url').slice(0, 11) }).end()
  )
  const seata = await startSeata(t, server(), { propagateTo: [plain, writer] })
  for (const writers of sequencesOf(['bills', 'stock', 'wallet'], 3).filter(
    (all) => new Set(all).size === all.length
  )) {
    let answer = ''
    const outcome = await outcomeOf(
      seata.transaction({ timeout: HOUR_MS }, async () => {
        for (const name of writers) await fetch(`${writer}/${name}`, { method: 'POST' })
        answer = await (await fetch(plain)).text()
      })
    )
    const isStale = writers.includes('bills')
    t.regex(answer, isStale ? /XA hides .* let that call return the value/ : /^old rows$/, writers.join())
    t.is(outcome, isStale ? 'SEATA_ROLLED_BACK' : 'committed', writers.join())
  }
})

test('a refusal after a redirected call forbids the commit if any of its hops has worked', async (t) => {
  const back = await createService(t, server(), TRUSTING)
  back.app.post<{ Params: { hops: string } }>('/:hops', TRANSACTIONAL, async ({ params }, reply) => {
    const [hop, ...rest] = params.hops.split(',')
    if (hop === 'works') await back.work()
    return rest.length > 0 ? reply.redirect(`/${rest}`, 307) : ''
  })
  const origin = await back.listen()
  const { app, listen } = await createService(t, server(), { ...TRUSTING, propagateTo: [origin] })
  const dispatcher = new Agent().compose(interceptors.redirect({ maxRedirections: 2 }), app.seata.interceptor)
  t.teardown(() => dispatcher.destroy())
  app.post('/*', TRANSACTIONAL, async ({ url }, reply) => {
    await (await request(origin + url, { method: 'POST', dispatcher })).body.dump()
    return reply.code(422).send()
  })
  const middle = await listen()
  const seata = await startSeata(t, server(), { propagateTo: [middle] })
  for (const hops of sequencesOf(['works', 'passes'], 3)) {
    let status = 0
    const call = async () => void ({ status } = await fetch(`${middle}/${hops}`, { method: 'POST' }))
    const outcome = await outcomeOf(seata.transaction({ timeout: HOUR_MS }, call))
    t.deepEqual([status, outcome], [422, hops.includes('works') ? 'SEATA_ROLLED_BACK' : 'committed'], hops.join())
  }
})

test('with a server that takes no veto, a refusal leaves only after each action is cancelled', async (t) => {
  const java = await startScripted(t, systemRuntime)
  const confirmations: (() => void)[] = []
  java.script.BranchReport = ({ branchId }, peer, id) => {
    if (branchId === VETO.branchId) return failed('BranchTransactionNotExist')
    const answer = { type: BranchReportResult.code, resultCode: 1 }
    confirmations.push(() => peer.send(answer, { messageType: MessageType.Response, id }))
    return 'silence'
  }
  const { app, work, listen } = await createService(t, java.address, TRUSTING)
  let hasAnswered = () => false
  app.post('/', TRANSACTIONAL, async (_, reply) => {
    hasAnswered = () => reply.raw.headersSent
    await work()
    await work()
    return reply.code(409).send()
  })
  // The caller could commit as soon as it has the answer, and the server would then commit the actions too.
  const answer = fetch(await listen(), { method: 'POST', headers: { TX_XID: `${java.address}:1` } })
  for (const index of [0, 1]) {
    await eventually(() => confirmations.length > index, 'the next cancel')
    await turns(20)
    t.false(hasAnswered(), `after ${index} confirmations`)
    confirmations[index]!()
  }
  t.is((await answer).status, 500)
})
