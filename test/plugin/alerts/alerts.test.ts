// Alerts of a coordinator in one process, as their receiver sees them.
import { startApp } from '../../support/app.ts'
import { eventually } from '../../support/eventually.ts'
import { slowTest } from '../../support/slow-test.ts'
import { Receiver } from './receiver.ts'

slowTest('people are told when there is hardly room for transactions, and when there is room again', async (t) => {
  const receiver = await Receiver.start(t)
  const { app, client } = await startApp(t, {
    maxTransactions: 10,
    alertUrl: receiver.url,
    consoleUrl: 'https://x/ui/'
  })
  const c = await client()
  await c.registerTM()
  const xids: string[] = []
  for (let i = 0; i < 9; i++) xids.push((await c.begin()).xid!)
  await eventually(() => receiver.received.length === 1, 'the alert')
  const metric = async () =>
    /seata_open_problems\{kind="saturation"\} (\d)/.exec((await app.inject('/metrics')).body)![1]
  t.is(await metric(), '1')
  for (const xid of xids) await c.rollback(xid)
  await eventually(() => receiver.received.length === 2, 'its end')
  t.is(await metric(), '0')
  const [open, solved] = receiver.received.map(({ message }) => message)
  const { id, at, since, ...rest } = open!
  t.deepEqual(rest as object, {
    problem: 'default/saturation',
    state: 'open',
    title: 'There is hardly room for more transactions',
    text: [
      'New transactions will soon be refused. Look for transactions that do not end; otherwise raise maxTransactions or add fragments.',
      'fragment 0: 9 of at most 10 transactions'
    ].join('\n'),
    cluster: 'default',
    subjects: ['fragment 0'],
    count: 1,
    sender: 'local',
    console: 'https://x/ui/#/overview'
  })
  t.true(Date.parse(since!) <= Date.parse(at!))
  t.is(solved!.state, 'solved')
  t.is(solved!.title, 'Solved: There is hardly room for more transactions')
  t.regex(solved!.text!, /^It lasted \d+ s\.$/)
  t.not(solved!.id, id)
})
