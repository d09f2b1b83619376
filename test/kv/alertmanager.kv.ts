// Alerts at a real Alertmanager (Debian: prometheus-alertmanager).
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { awaitReady, Processes } from '../interop/processes.ts'
import { startApp } from '../support/app.ts'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { ServerProcess } from '../support/processes.ts'
import { skipUnless } from '../support/skip.ts'

const command = ['prometheus-alertmanager', 'alertmanager'].find((name) => !spawnSync(name, ['--version']).error)
const test = skipUnless(command, 'missing program alertmanager')

async function startAlertmanager(t: TestContext) {
  const folder = temporaryDirectory(t)
  const processes = new Processes(folder)
  t.teardown(() => processes.end())
  const config = join(folder, 'alertmanager.yml')
  writeFileSync(config, 'route: { receiver: nobody }\nreceivers: [{ name: nobody }]\n')
  const args = [
    `--config.file=${config}`,
    `--storage.path=${folder}`,
    '--web.listen-address=127.0.0.1:0',
    '--cluster.listen-address='
  ]
  const program = processes.start('alertmanager', { command: command!, args })
  const address = await awaitReady(program, PATIENCE_MS, () => /Listening on" address=(\S+)/.exec(program.tail())?.[1])
  const url = `http://${address}`
  return { url, firing: async () => (await (await fetch(`${url}/api/v2/alerts`)).json()) as object[] }
}

test('a problem fires, and is resolved when it is over', async (t) => {
  const { url, firing } = await startAlertmanager(t)
  const { client } = await startApp(t, {
    maxTransactions: 10,
    alertUrl: url,
    alertFormat: 'alertmanager',
    consoleUrl: 'https://x/ui/'
  })
  const tm = (await client()).keepAlive()
  await tm.registerTM()
  const xids: string[] = []
  for (let i = 0; i < 9; i++) xids.push((await tm.begin('order', 600_000)).xid!)
  await eventually(async () => (await firing()).length === 1, 'the alert')
  t.like((await firing())[0], {
    labels: { alertname: 'SeataProblem', cluster: 'default', kind: 'saturation' },
    annotations: { summary: 'There is hardly room for more transactions' },
    generatorURL: 'https://x/ui/#/overview'
  })
  for (const xid of xids) await tm.rollback(xid)
  await eventually(async () => (await firing()).length === 0, 'its end')
})

test('test-alert shows why Alertmanager refuses our own format, and succeeds with the right one', async (t) => {
  const { url, firing } = await startAlertmanager(t)
  const env = { SEATA_ALERT_URL: `${url}/api/v2/alerts` }
  const wrong = new ServerProcess(t, ['test-alert'], env)
  t.is((await wrong.exited).code, 1)
  t.regex(wrong.stderr, /HTTP 400.*cannot unmarshal object.*check alertFormat/)
  const right = new ServerProcess(t, ['test-alert', '--alert-format', 'alertmanager'], env)
  t.is((await right.exited).code, 0, right.stderr)
  t.like((await firing())[0], { labels: { kind: 'test' } })
})
