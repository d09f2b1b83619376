// A whole cluster on this machine: a store of three members, three nodes and two gateways. Ctrl-C stops all of it.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { Command } from 'commander'
import { freePort } from '../../test/support/ports.ts'
import { showFailover } from './failover.ts'
import { Programs } from './programs.ts'
import { type Store, startEtcd, startRaft } from './stores.ts'

const COMMAND = resolve(import.meta.dirname, '../../plugin/cli.ts')

const cli = new Command('run.ts')
  .option('--kv <STORE>', 'etcd, raft (a Redis-compatible Raft store for trials), or the URL of your own store', 'etcd')
  .option('--failover', "kill the store's leader and a node under load, and show a trace")
  .option('--data <DIR>', 'keep data and logs there, instead of deleting them at the end')
  .option('--shift <N>', 'add N to every port', Number, 0)
  .option('--free-ports', 'choose free ports instead of the usual ones')
const options = cli.parse().opts<{ kv: string; failover?: true; data?: string; shift: number; freePorts?: true }>()
const isOwnStore = options.kv.includes('://')
if (!isOwnStore && !['etcd', 'raft'].includes(options.kv))
  cli.error('--kv must be etcd, raft, or a URL such as redis://HOST:PORT')
if (!Number.isInteger(options.shift)) cli.error('--shift must be a whole number')

const folder = options.data === undefined ? mkdtempSync(join(tmpdir(), 'seata-cluster-')) : resolve(options.data)
const programs = new Programs(folder)
const portFor = async (usual: number) => (options.freePorts ? freePort() : usual + options.shift)

async function startStore(): Promise<Store> {
  if (isOwnStore) return { url: options.kv }
  const members = []
  for (const usual of [2379, 2381, 2383]) members.push({ client: await portFor(usual), peer: await portFor(usual + 1) })
  return (options.kv === 'raft' ? startRaft : startEtcd)(programs, members)
}

async function startServer(name: string, args: readonly (string | number)[], env = {}): Promise<string> {
  // Your store may hold a real cluster, which these nodes must not join.
  const cluster = isOwnStore ? 'example' : 'default'
  const words = [COMMAND, ...args.map(String), '--name', name, '--cluster', cluster]
  const program = programs.start(name, process.execPath, words, env)
  const [, line] = await programs.until(name, () => /^fastify-seata \S+: (.*), (?:store|nodes) /m.exec(program.output))
  return `${name}     pid ${program.pid}  ${line}`
}

async function main(): Promise<void> {
  mkdirSync(folder, { recursive: true })
  const store = await startStore()
  const portsFor = (...usual: number[]) => Promise.all(usual.map(portFor))
  const links = (await portsFor(9091, 9092, 9093)).map((port) => `127.0.0.1:${port}`)
  const nodeHttp = await portsFor(7191, 7192, 7193)
  const ports = await portsFor(8091, 8092)
  const http = await portsFor(7091, 7092)
  const lines = await Promise.all([
    ...links.map((link, i) =>
      startServer(`n${i + 1}`, ['node', '--link', link, '--http-port', nodeHttp[i]!], { SEATA_KV: store.url })
    ),
    ...ports.map((port, i) =>
      startServer(`g${i + 1}`, ['gateway', '--nodes', links.join(), '--port', port, '--http-port', http[i]!])
    )
  ])
  console.log(lines.join('\n'))
  for (const port of http)
    await programs.until('healthy gateways', async () => (await fetch(`http://127.0.0.1:${port}/health`)).ok)
  if (programs.phase === 'stopping') return
  programs.phase = 'running'
  console.log(`data and logs in ${folder}`)
  if (options.failover) await showFailover(programs, store, ports, `127.0.0.1:${http[0]}`)
  console.log('ready; Ctrl-C stops all')
}

/** A second Ctrl-C kills what is left. */
async function stop(code: number): Promise<void> {
  await programs.stop(programs.phase === 'stopping' ? 'SIGKILL' : 'SIGTERM')
  if (options.data === undefined) rmSync(folder, { recursive: true, force: true })
  console.log('all stopped')
  process.exit(code)
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => void stop(0))
await main().catch((error: Error) => {
  if (programs.phase === 'stopping') return
  console.error(error.message)
  return stop(1)
})
