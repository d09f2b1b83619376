// Real gateways tell each other who acted.

import test from 'ava'
import { Cluster } from '../../../e2e/cluster.ts'
import { runCommand } from '../../../support/command.ts'
import { eventually } from '../../../support/eventually.ts'
import { freeze } from '../../../support/freeze.ts'
import { connect } from '../../../support/processes.ts'
import { at } from '../api/app.ts'

test('any gateway lists what was done at another, and says when that one is silent', async (t) => {
  const cluster = new Cluster(t)
  await cluster.node('n1')
  const [one, other] = [await cluster.gateway(), await cluster.gateway()]
  const client = await connect(t, { port: one.port })
  await client.registerTM()
  const { xid } = await client.begin('forgotten')
  const acted = await fetch(`http://127.0.0.1:${other.httpPort}/api/v1${at(xid)}/act`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ action: 'rollback', reason: 'nobody needs it', by: 'Kim' })
  })
  t.is(acted.status, 200)
  const ask = async (query = '') =>
    (await (await fetch(`http://127.0.0.1:${one.httpPort}/api/v1/events${query}`)).json()) as any
  const actions = async (query?: string) => (await ask(query)).items.filter(({ kind }: any) => kind === 'action')
  await eventually(async () => (await actions()).length === 1, 'the gateways know each other')
  const [{ event, subject, text, by }] = await actions()
  t.deepEqual([event, subject, text, by], ['rollback', xid, 'nobody needs it', 'Kim'])
  t.deepEqual(await actions('?local=true'), [])
  await cluster.node('n2', undefined, { args: ['--learner'] })
  const promote = () => runCommand(['promote', 'n2', '--at', `127.0.0.1:${other.httpPort}`, '--by', 'Lee'], {})
  await eventually(
    () =>
      promote().then(
        () => true,
        () => false
      ),
    'the new node is promoted'
  )
  const promotions = async () => (await ask()).items.filter(({ event }: any) => event === 'member')
  await eventually(async () => (await promotions()).length > 0, 'it is an event')
  t.like(await promotions(), [{ subject: 'n2', by: 'Lee' }])
  await freeze(other.process.child.pid!)
  await eventually(async () => (await ask()).unavailable.length === 1, 'the silent one is named')
  other.process.child.kill('SIGCONT')
})
