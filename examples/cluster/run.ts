// A whole cluster on this machine: a store of three members, three nodes, two Fastify gateways and a service.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { Command } from 'commander'
import { endWithNpm } from '../demo/end-with-npm.ts'
import { LOGIN_TOKEN } from './customers.ts'
import { showFailover } from './failover.ts'
import { freePort } from './free-port.ts'
import { Programs } from './programs.ts'
import { type Store, starterOf } from './stores.ts'

const COMMAND = resolve(import.meta.dirname, '../../plugin/cli.ts')
const IMPORTS = ['../from-source.ts', ...(process.env.OTEL_EXPORTER_OTLP_ENDPOINT ? ['./tracing.js'] : [])]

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
// Your store may hold a real cluster, which these processes must not join.
const SEATA_CLUSTER = isOwnStore ? 'example' : 'default'
const at = (port: number) => `127.0.0.1:${port}`
const portFor = async (usual: number) => (options.freePorts ? freePort() : usual + options.shift)

async function startStore(): Promise<Store> {
  if (isOwnStore) return { url: options.kv }
  const members = []
  for (const usual of [2379, 2381, 2383]) members.push({ client: await portFor(usual), peer: await portFor(usual + 1) })
  return starterOf(options.kv)(programs, members)
}

async function startNode(name: string, link: string, httpPort: number, store: Store): Promise<string> {
  const words = [COMMAND, 'node', '--name', name, '--link', link, '--http-port', String(httpPort)]
  const program = programs.start(name, process.execPath, words, { SEATA_CLUSTER, SEATA_KV: store.url })
  const [, line] = await programs.until(name, () => /^fastify-seata \S+: (.*), store /m.exec(program.output))
  return `${name.padEnd(6)} pid ${program.pid}  ${line}`
}

async function startApp(name: string, service: string, env: object): Promise<string> {
  const imports = IMPORTS.flatMap((path) => ['--import', import.meta.resolve(path)])
  const words = [...imports, join(import.meta.dirname, `${service}.js`)]
  const program = programs.start(name, process.execPath, words, { ...env, OTEL_SERVICE_NAME: service })
  const [line] = await programs.until(name, () => /^listening on .*/m.exec(program.output))
  return `${name.padEnd(6)} pid ${program.pid}  ${line}`
}

async function main(): Promise<void> {
  mkdirSync(folder, { recursive: true })
  const store = await startStore()
  const portsFor = (...usual: number[]) => Promise.all(usual.map(portFor))
  const links = (await portsFor(9091, 9092, 9093)).map(at)
  const nodeHttp = await portsFor(7191, 7192, 7193)
  const ports = await portsFor(8091, 8092)
  const http = await portsFor(7091, 7092)
  const [service, ...fronts] = await portsFor(3000, 3001, 3002)
  const urls = fronts.map((port) => `http://${at(port)}`)
  const shared = { SEATA_CLUSTER, LOGIN_TOKEN, NODES: links.join(), ORDERS_URL: `http://${at(service!)}` }
  const lines = await Promise.all([
    ...links.map((link, i) => startNode(`n${i + 1}`, link, nodeHttp[i]!, store)),
    ...ports.map(async (port, i) => {
      const name = `g${i + 1}`
      const env = { ...shared, GATEWAY_NAME: name, PORT: fronts[i], TC_PORT: port, CONSOLE_PORT: http[i] }
      return `${await startApp(name, 'gateway', env)}, Seata on ${at(port)}, console on ${at(http[i]!)}`
    })
  ])
  console.log(lines.join('\n'))
  for (const port of http)
    await programs.until('healthy gateways', async () => (await fetch(`http://127.0.0.1:${port}/health`)).ok)
  console.log(await startApp('orders', 'orders', { PORT: service, GATEWAYS: ports.map(at).join() }))
  if (programs.phase === 'stopping') return
  programs.phase = 'running'
  console.log(`data and logs in ${folder}`)
  if (options.failover) await showFailover(programs, store, { urls, port: ports[0]!, http: at(http[0]!) })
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
endWithNpm(() => programs.phase === 'stopping' || stop(0))
// After a crash, such as a write to a closed pipe, nobody else would end them.
process.on('exit', () => {
  for (const program of programs.all) void program.stop('SIGKILL')
})
await main().catch((error: Error) => {
  if (programs.phase === 'stopping') return
  console.error(error.message)
  return stop(1)
})
