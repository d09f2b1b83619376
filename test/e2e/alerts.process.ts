// Alerts of a cluster of real processes.
import { Receiver } from '../plugin/alerts/receiver.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { Cluster } from './cluster.ts'

longTest('people are told which fragments have lost their leader, and when they have one again', async (t) => {
  const receiver = await Receiver.start(t)
  const cluster = new Cluster(t, undefined, ['--replicas', '1', '--fragments', '4'], { SEATA_ALERT_URL: receiver.url })
  const { link, process } = await cluster.node('n1')
  const other = await cluster.node('n2')
  await cluster.settled(4)
  // A node that has just joined leaves the report to others.
  await eventually(async () => (await upFor(other.httpPort)) > 12, 'n2 being at work')
  const lost = [...(await cluster.leaders())].flatMap(([fragment, leader]) => (leader === 'n1' ? fragment : [])).sort()
  const killed = Date.now()
  await process.kill('SIGKILL')
  await eventually(() => receiver.received.length > 0, 'the alert')
  const { message, at } = receiver.received[0]!
  t.log(`${message.title}: after ${at - killed} ms`)
  t.is(message.title, `Fragments ${lost.join(' and ')} have no leader`)
  t.is(message.sender, 'n2')
  await eventually(() => /have no leader/.test(other.process.stderr), 'the log line')
  await cluster.node('n1', link)
  await eventually(() => receiver.words.includes('solved no-leader'), 'its end')
  t.is(receiver.words.filter((words) => words === 'open no-leader').length, 1)
})

/** For how long a process has been running (s). */
async function upFor(httpPort: number): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
  return Date.now() / 1_000 - Number(/^process_start_time_seconds (\d+)/m.exec(metrics)![1])
}
