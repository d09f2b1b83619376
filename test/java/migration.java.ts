// Runs every command of docs/migration.md in its order, with a real Java server and a real etcd, while transactions go on.
import { execFile } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { Judge } from '../e2e/judge.ts'
import { Load } from '../e2e/load.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { eventually } from '../support/eventually.ts'
import { ServerProcess } from '../support/processes.ts'
import { startJavaServers } from './java-servers.ts'

const ROOT = join(import.meta.dirname, '../..')
const CALLERS = 8
/** Transactions between two commands. */
const TRANSACTIONS = 100
const GROUPS = ['order_tx_group', 'payment_tx_group']

/** The commands of the page. Everything else in its indented blocks is output. */
function commands(): string[] {
  const page = readFileSync(join(ROOT, 'docs/migration.md'), 'utf8')
  return [...page.matchAll(/^ {4}((?:fastify-seata|curl|ss) .*)$/gm)].map((match) => match[1]!)
}

/** Resolves with the output. Rejects if the command fails. */
function run(command: string): Promise<string> {
  const cli = `"${process.execPath}" "${join(ROOT, 'plugin/cli.ts')}"`
  return new Promise((resolve, reject) => {
    execFile('sh', ['-c', command.replace(/^fastify-seata/, cli)], (error, stdout, stderr) =>
      error ? reject(new Error(`${command}: ${stderr}`)) : resolve(stdout)
    )
  })
}

/** The same command with addresses of this machine: the usual ports, on loopback addresses that no other process uses. */
async function localAddresses(t: ExecutionContext): Promise<(command: string) => string> {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const java = await startJavaServers(t, 'file')
  const { port, httpPort } = java.members[0]!
  const network = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`
  return (command) =>
    command
      .replace('10.0.0.1:2379', etcd.url.replace('etcd://', ''))
      .replace(/10\.0\.0\.5:8091/g, `${java.host}:${port}?http=${httpPort}`)
      .replace(':8091', `:${port}`)
      .replace(/10\.0\.0\./g, `${network}.`)
}

test('from a Java server to our cluster and back, without a failed request', async (t) => {
  const local = await localAddresses(t)
  const judge = new Judge()
  const loads: Load[] = []
  const more = async () => {
    const goal = judge.transactions.size + TRANSACTIONS
    await eventually(() => judge.transactions.size >= goal, `${TRANSACTIONS} more transactions`)
  }
  /** Where the newest transactions began. */
  const newest = () => [...judge.transactions.keys()].slice(-10)
  const running: Promise<void>[] = []
  const outputs: string[] = []
  for (const written of commands()) {
    const command = local(written)
    t.log(command)
    if (/^fastify-seata (node|gateway)/.test(command)) {
      const process = new ServerProcess(t, [...command.split(' ').slice(1), '--log-level', 'warn'])
      await process.line(/fastify-seata \S+: /)
      const [, host] = /gateway .*--host (\S+)/.exec(command) ?? []
      if (host === undefined) continue
      const load = Object.assign(new Load(8091, judge, loads.length), { host, group: GROUPS[loads.length]! })
      t.teardown(() => load.kill())
      loads.push(load)
      running.push(load.run(CALLERS))
    } else {
      if (loads.length === GROUPS.length) await more()
      const output = await run(command)
      outputs.push(output)
      const [, to] = /--to (\S+)/.exec(command) ?? []
      if (to === undefined || command.includes('--dry-run')) continue
      await more()
      const [, java = ''] = /^java:file:\/\/([^?]+)/.exec(to) ?? []
      const isJava = (xid: string) => xid.startsWith(java)
      t.true(to === 'nodes' ? newest().every((xid) => xid.includes(':8091:')) : newest().every(isJava), `${newest()}`)
    }
  }
  for (const load of loads) load.stop()
  await Promise.all(running)
  const isOver = () =>
    [...judge.transactions.values()].every(({ branches }) =>
      [...branches.values()].every(({ calls }) => calls.length > 0)
    )
  await eventually(isOver, 'the end of every branch')
  t.deepEqual(judge.verdict(), [])
  t.is(
    loads.reduce((lost, load) => lost + load.lost, 0),
    0,
    'requests that failed'
  )
  const all = outputs.join('')
  t.regex(all, /^payment_tx_group moves too: it locks rows of jdbc:db, as order_tx_group does$/m)
  t.is(all.match(/^moved to /gm)?.length, 2, all)
  for (const load of loads) await load.close()
})
