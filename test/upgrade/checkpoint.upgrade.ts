// What a peer of 0.5.0 keeps beside its transactions: a checkpoint of the cluster log, fixed limits, and counts.
import { runCommand } from '../support/command.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { startClient } from '../support/node-client.ts'
import { ServerProcess } from '../support/processes.ts'
import { runSql, SqlServer } from '../support/sql-server.ts'
import { checkout } from './released.ts'

longTest('the checkpoint, fixed limits and counts of 0.5.0 survive an upgrade', async (t) => {
  const [released, kv] = [checkout('0b6f014'), await (await SqlServer.start(t, 'PostgreSQL')).createDatabase()]
  const stored = async (key: string) =>
    (await runSql(kv, `SELECT k FROM fastify_seata.fastify_seata_log WHERE k LIKE '%${key}%'`)).length > 0
  for (const [round, folder] of [released, undefined].entries()) {
    const server = new ServerProcess(t, ['start', '--port', '0', '--http-port', '0', '--kv', kv], {}, undefined, folder)
    const { port, httpPort } = await server.ready()
    const origin = `http://127.0.0.1:${httpPort}`
    const cluster = (...args: string[]) => runCommand(['cluster', ...args, '--at', origin])
    if (round === 0) {
      await cluster('set', 'loadControl.buy=7')
      for (let limit = 1; limit <= 125; limit++) await cluster('set', `loadControl.other=${limit}`)
      await eventually(() => stored(':checkpoint:'), 'the checkpoint')
    }
    const shown = String(await cluster())
    for (const limit of [/loadControl\.buy\W+7\b/, /loadControl\.other\W+125\b/]) t.regex(shown, limit)
    const { api } = await startClient(t, port)
    await api.transaction({ name: 'buy' }, () => {})
    await api.close()
    const traces = async (): Promise<any> => (await fetch(`${origin}/api/v1/traces`)).json()
    await eventually(async () => (await traces()).total.count === round + 1, 'the counts of all rounds')
    await server.kill('SIGTERM')
    t.true(await stored(':n:'))
  }
})
