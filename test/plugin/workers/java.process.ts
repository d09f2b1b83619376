// Java servers behind workers: a transaction group moves at all of them, or at none.
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { connect } from '../../support/processes.ts'
import { startJava } from '../backend/java-server.ts'
import { WorkersProcess } from './servers.ts'

const WORKERS = 3

longTest('when a group moves, its transactions begin at the new place, whichever worker a client has', async (t) => {
  const upstream = await startJava(t)
  const options = ['--upstream', upstream, '--advertise', '127.0.0.9:8091']
  const server = new WorkersProcess(t, WORKERS, 'memory:', options)
  const { port } = await server.ready()
  const connected = async () => {
    const client = await connect(t, { port })
    await client.registerTM()
    return client
  }
  const clients = await Promise.all(Array.from({ length: 2 * WORKERS }, connected))
  const begin = () => Promise.all(clients.map(async (client) => (await client.begin('tx', 60_000)).xid))
  for (const xid of await begin()) t.notRegex(xid, /^127\.0\.0\.9/, 'it begins at the Java server')
  const move = async (to: string) => {
    const response = await fetch(`http://127.0.0.1:${server.httpPort}/groups/move`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ groups: ['default_tx_group'], to, by: 'Kim' })
    })
    return (await response.text()).includes(`moved to ${to}`)
  }
  await eventually(() => move('nodes'), 'the move')
  for (const [i, xid] of (await begin()).entries()) {
    t.regex(xid, /^127\.0\.0\.9:8091:/)
    await clients[i]!.commit(xid)
  }
  // It cannot be asked any more, and need not be.
  const pid = server.pids.get(2)!
  process.kill(pid, 'SIGKILL')
  await eventually(() => server.pids.get(2) !== pid, 'a new worker')
  const java = upstream.replace(/\?.*/, '')
  await eventually(() => move(java), 'the move back')
  const { xid } = await (await connected()).begin('tx', 60_000)
  t.notRegex(xid, /^127\.0\.0\.9/)
})
