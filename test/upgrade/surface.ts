// What a version shows to the programs around it, taken down from its processes: routes and their answers, metrics, lines on stdout, exit codes.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { BranchStatus, BranchType } from '../../tc-core/wire/messages/codes.ts'
import { Cluster } from '../e2e/cluster.ts'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { parseMetrics } from '../tracing/prometheus-text.ts'

/** By what was asked; each word is something that a program may rely on. */
export type Surface = Map<string, Set<string>>

/** What differs with each run: numbers, new tokens, and where it runs. */
export function plain(text: string): string {
  return text
    .replace(/\/tmp\/[\w./-]+/g, 'DIR')
    .replace(/(?<=token: seata_)[\w-]+/g, 'TOKEN')
    .replace(/(?<=sha256:)[\da-f]+/g, 'HASH')
    .replace(/\d+(\.\d+)*(-rc\.\d+)?/g, 'N')
    .trimEnd()
}

/** Every field of a JSON value with its type; what may be null has two. */
function fieldsOf(value: unknown, path = ''): string[] {
  // A percentile is null in a period without transactions. Whether there is such a period depends on the speed of the machine.
  if (value === null && /\.p\d+$/.test(path)) return [`${path}: number`]
  if (Array.isArray(value)) return [`${path}[]`, ...value.flatMap((item) => fieldsOf(item, `${path}[]`))]
  if (value === null || typeof value !== 'object') return [`${path}: ${value === null ? null : typeof value}`]
  return [path, ...Object.entries(value).flatMap(([key, item]) => fieldsOf(item, `${path}.${key}`))]
}

/** A request for each route, of what is there and of what is not. */
function requestsOf(route: string): [method: string, path: string][] {
  const [method = '', url = ''] = route.split(' ')
  const names = /:(node|name)/.test(url) ? ['n1', 'l1', 'nobody'] : ['']
  return names.map((name) => [method, url.replace(/:(node|name)/, name).replace('*', 'health/detail')])
}

/** What one process answers to each of its routes, and its metrics in both forms. */
async function ask(surface: Surface, kind: string, httpPort: number, routes: readonly string[]): Promise<void> {
  surface.set(`${kind}: routes`, new Set(routes))
  for (const [method, path] of routes.flatMap(requestsOf)) {
    const response = await fetch(`http://127.0.0.1:${httpPort}${path}`, { method })
    const type = response.headers.get('content-type') ?? 'none'
    const isEndless = type.startsWith('text/event-stream')
    const text = isEndless ? '' : await response.text()
    if (isEndless) await response.body?.cancel()
    const said = [`status ${response.status}`, `type ${type}`]
    if (type.startsWith('application/json') && text !== '') said.push(...fieldsOf(JSON.parse(text)))
    surface.set(`${kind}: ${method} ${path}`, new Set(said))
  }
  for (const accept of ['text/plain', 'application/openmetrics-text']) {
    const text = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`, { headers: { accept } })).text()
    const types = text.match(/^# TYPE .*$/gm) ?? []
    const samples = parseMetrics(text).map(({ name, labels }) => {
      // In which fragment a transaction begins, and what the store has been asked by now, is chance.
      const { node: _, version: __, fragment: ___, operation: ____, ...of } = labels
      return `${name} ${Object.keys(labels).sort()} ${JSON.stringify(Object.entries(of).sort())}`
    })
    surface.set(`${kind}: metrics as ${accept}`, new Set([...types, ...samples]))
  }
}

/** Transactions of every outcome, so that every metric has something to tell. */
async function use(t: TestContext, port: number): Promise<void> {
  const client = await connect(t, { port })
  await client.registerTM()
  await client.registerRM('db', 'tcc')
  const begin = async (...branches: [resource: string, type: number, rows?: string][]) => {
    const { xid } = await client.begin()
    for (const [resource, type, rows = ''] of branches) await client.register(xid, resource, type, rows)
    return xid
  }
  await client.commit(await begin(['db', BranchType.AT, 't:1'], ['tcc', BranchType.TCC]))
  await client.rollback(await begin(['db', BranchType.AT, 't:2']))
  const holder = await begin(['db', BranchType.AT, 't:3'])
  await begin(['db', BranchType.AT, 't:3'])
  await client.register('127.0.0.1:1:1', 'db', BranchType.AT, 't:9')
  await client.status(holder)
  client.onBranch = () => BranchStatus.PhaseTwo_RollbackFailed_Unretryable
  await client.rollback(await begin(['tcc', BranchType.TCC]))
  client.onBranch = () => BranchStatus.PhaseTwo_Committed
  await client.commit(holder)
}

/** The failed rollback of `use` raises an alert some seconds later, and only then do answers have its fields. Versions before 0.3 show no alerts. */
async function alertRaised(httpPort: number): Promise<void> {
  const read = async (path: string) => (await fetch(`http://127.0.0.1:${httpPort}/api/v1/${path}`)).text()
  if (!(await read('status')).includes('"alerts":[')) return
  for (const path of ['status', 'events'])
    await eventually(async () => /"(kind|subject)":"transactions"/.test(await read(path)), `the alert in ${path}`)
}

/** A leader samples its load every few seconds, and only then reports it. Early versions take no samples. */
async function loadSampled(httpPort: number): Promise<void> {
  const read = async () => (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
  if (!(await read()).includes('# TYPE seata_fragment_samples')) return
  await eventually(async () => /^seata_fragment_samples_total\{/m.test(await read()), 'the first sample of the load')
}

export interface Ran {
  readonly code: number | null
  readonly stdout: string
}

export class Version {
  readonly surface: Surface = new Map()
  readonly #t: TestContext
  readonly #folder: string
  /** Where each process writes its routes, by its number. */
  readonly #routes: string
  readonly #env: NodeJS.ProcessEnv

  constructor(t: TestContext, folder: string) {
    this.#t = t
    this.#folder = folder
    this.#routes = temporaryDirectory(t)
    const hook = pathToFileURL(join(import.meta.dirname, 'tell-routes.ts')).href
    this.#env = { ROUTES: this.#routes, NODE_OPTIONS: `--import ${hook}` }
  }

  /** A command that ends by itself. */
  async run(args: readonly string[]): Promise<Ran> {
    const process = new ServerProcess(this.#t, args, {}, temporaryDirectory(this.#t), this.#folder)
    const { code } = await process.exited
    return { code, stdout: process.stdout }
  }

  /** Runs a command and takes down how it ended and what it said. */
  async tell(args: readonly string[], name = args.join(' ')): Promise<void> {
    const { code, stdout } = await this.run(args)
    // Help is for people: what counts are the commands, flags and variables that it names.
    const isHelp = args.includes('--help') || /^fastify-seata \S+ .*\[|--help/.test(stdout)
    const words = isHelp ? (stdout.match(/^fastify-seata \S+|--[a-z-]+|SEATA_\w+/gm) ?? []) : plain(stdout).split('\n')
    this.surface.set(`$ ${name}`, new Set([`exit code ${code}`, ...words]))
  }

  #ask(kind: string, process: ServerProcess, httpPort: number): Promise<void> {
    const routes = readFileSync(join(this.#routes, String(process.child.pid)), 'utf8')
    return ask(this.surface, kind, httpPort, [...new Set(routes.trim().split('\n'))])
  }

  async #end(kind: string, process: ServerProcess, signal: NodeJS.Signals): Promise<void> {
    const { code } = await process.kill(signal)
    this.surface.set(`${kind}: ${signal}`, new Set([`exit code ${code}`, ...plain(process.stdout).split('\n')]))
  }

  async start(): Promise<void> {
    const kv = `sqlite:${temporaryDirectory(this.#t)}`
    const args = ['start', '--port', '0', '--http-port', '0', '--kv', kv]
    const process = new ServerProcess(this.#t, args, this.#env, undefined, this.#folder)
    const { port, httpPort } = await process.ready()
    await use(this.#t, port)
    await alertRaised(httpPort)
    await this.#ask('start', process, httpPort)
    const taken = ['start', '--port', `${port}`, '--http-port', '0', '--kv', 'memory:']
    await this.tell(taken, 'start, its port taken')
    await this.#end('start', process, 'SIGTERM')
  }

  /** A node, a learner and a gateway; the operator's commands, and then the same over HTTP. */
  async cluster(): Promise<void> {
    const cluster = new Cluster(this.#t, undefined, [], this.#env)
    cluster.checkout = this.#folder
    const node = await cluster.node('n1')
    const learner = await cluster.node('l1', undefined, { args: ['--learner'] })
    const gateway = await cluster.gateway()
    const health = `http://127.0.0.1:${gateway.httpPort}/health`
    await eventually(async () => (await fetch(health)).status === 200, 'the gateway serving')
    await use(this.#t, gateway.port)
    await alertRaised(gateway.httpPort)
    await loadSampled(node.httpPort)
    const at = ['--at', `127.0.0.1:${gateway.httpPort}`]
    for (const words of ['promote n1', 'drain n1', 'leave n1', 'leave nobody'])
      await this.tell([...words.split(' '), ...at], words)
    await this.#ask('gateway', gateway.process, gateway.httpPort)
    await this.#ask('node', node.process, node.httpPort)
    await this.#end('gateway', gateway.process, 'SIGINT')
    await this.#end('learner', learner.process, 'SIGTERM')
    await this.#end('node', node.process, 'SIGINT')
  }
}
