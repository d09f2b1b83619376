// The commands: fastify-seata start, node, gateway and kv-check, and those with which an operator changes a cluster.
import cluster from 'node:cluster'
import module from 'node:module'
import { hostname } from 'node:os'
import type { FastifyInstance } from 'fastify'
import { allowProxyForPeers } from '../../gateway/http/peer-fetch.ts'
import { formatAddress } from '../../tc-core/base/address.ts'
import { safeText } from '../../tc-core/base/one-line.ts'
import { NameTaken } from '../../tc-core/cluster/metadata/default-name.ts'
import { type Config, configure } from '../config/config.ts'
import { warnOfIgnored } from '../config/ignored-options.ts'
import type { Command } from '../config/options/options.ts'
import { workersOf } from '../config/options/workers.ts'
import { addressOf, createApp, leadToConsole, listen } from '../server/http.ts'
import { startNode } from '../server/node-command.ts'
import { keepYoungSmall } from '../system/heap.ts'
import { invalid } from '../system/invalid.ts'
import { logTo } from '../system/log-stream.ts'
import { VERSION } from '../system/version.ts'
import { startSdk } from '../telemetry/telemetry.ts'
import { helpText, loadArguments } from './arguments.ts'
import { kvCheck } from './kv-check.ts'
import { OPERATOR_COMMANDS, OPERATOR_HELP, operatorCommand } from './operate/member-command.ts'
import { MOVE_HELP, moveCommand } from './operate/move-command.ts'

/** How long a command that has failed waits for its message to be written (ms). */
const ERROR_WRITE_MS = 1_000

const COMMANDS = `fastify-seata start [options]     a coordinator in one process
fastify-seata node [options]      a node of a cluster
fastify-seata gateway [options]   a gateway of a cluster
fastify-seata kv-check URL        whether a store keeps what the log needs
fastify-seata tx list             transactions; tx --help shows what can be done with them
fastify-seata locks               locked rows, and who waits for them
fastify-seata clients             connected clients
fastify-seata cluster             nodes, fragments and settings of a cluster; cluster set changes settings
fastify-seata drain NAME          move everything from a node to the others
fastify-seata leave NAME          remove a node from the cluster for good
fastify-seata promote NAME        let a learner, or a drained node, lead again
fastify-seata move GROUP --to …   move transaction groups between nodes and Java servers
fastify-seata confirm-upgrade     use what only the new version understands, once every process has it
fastify-seata test-alert          send a test alert, and show what the receiver answers
fastify-seata password            a password for the access file
fastify-seata token               a token for the access file
fastify-seata --version           which version this is
Each command shows its options with --help.
`

async function run(command: Command, args: readonly string[]): Promise<void> {
  const { help, config, given, unknownVariables, notes } = await loadArguments(command, args, process.env)
  if (help) return void process.stdout.write(helpText(command))
  const app = createApp(config.logLevel, logTo(process.stderr))
  app.log.info({ command, version: VERSION, ...given }, 'starts with these options, all others have their defaults')
  for (const name of unknownVariables) app.log.warn(`the variable ${name} is not an option and is ignored`)
  for (const { level, text, keys } of notes) app.log[level]({ keys }, text)
  const stopping = stopOnSignals(app)
  const stopSdk = await startSdk(process.env, command, config.name || `${hostname()}:${process.pid}`, VERSION, app.log)
  app.addHook('onClose', stopSdk)
  saveCompiledCode()
  const workers = workersOf(config.workers)
  const running =
    workers > 1
      ? runWorkers(command, config, workers, app)
      : command === 'node'
        ? runNode(config, app, given)
        : runCoordinator(config, app)
  const line = await running.catch(async (error: unknown) => {
    // A process that is told to stop while it starts has not failed.
    if (stopping.aborted) return
    if (!(error instanceof NameTaken)) throw error
    app.log.warn({}, error.message)
    await app.close()
    return run(command, [...args, '--name', error.free])
  })
  if (line && !stopping.aborted) process.stdout.write(`fastify-seata ${VERSION}: ${line}\n`)
}

/** Node.js would do so only at an orderly exit, and a quick start matters most after a crash. It blocks, so call it before anything is served. */
function saveCompiledCode(): void {
  module.flushCompileCache()
}

/**
 * Runs `start` and `gateway`. Both ports are opened before anything else is touched: otherwise another process that has them would lose its store.
 */
async function runCoordinator(config: Config, app: FastifyInstance): Promise<string> {
  // Loaded here because a node needs no gateway and starts with a third fewer modules without it.
  const { mount } = await import('../server/coordinator.ts')
  saveCompiledCode()
  const { httpPort, logLevel, workers, ...options } = config
  const coordinator = await mount(app, configure(options, 'plugin'))
  leadToConsole(app)
  await listen(app, config.host, httpPort, coordinator.tls)
  await coordinator.open()
  await coordinator.start()
  return `Seata on ${formatAddress(app.seata.address!)}, HTTP on ${addressOf(app)}, store ${app.seata.store}`
}

async function runWorkers(command: Command, config: Config, workers: number, app: FastifyInstance): Promise<string> {
  // A worker of node:cluster cannot have workers of its own.
  if (cluster.isWorker)
    throw invalid(
      `--workers ${config.workers} does not work in the cluster mode of a process manager such as pm2: use its fork mode with one instance, or --workers 1`
    )
  const { Primary } = await import('../workers/primary.ts')
  // It has the client of the store.
  if (command === 'node') keepYoungSmall()
  const primary = new Primary({ command, config, workers, logger: app.log })
  app.addHook('onClose', () => primary.stop())
  await app.ready()
  return `${await primary.start()}, ${workers} workers`
}

/** One of them. */
async function worker(): Promise<void> {
  const { runWorker } = await import('../workers/worker.ts')
  await runWorker()
}

async function runNode(
  config: Config,
  app: FastifyInstance,
  given: Readonly<Record<string, unknown>>
): Promise<string> {
  keepYoungSmall()
  const { node, link, http, store } = await startNode(config, app)
  warnOfIgnored(given, node.status, app.log)
  return `node, links on ${link}, HTTP on ${http}, store ${store}`
}

/** The first signal stops the process in order, the second one at once. The result tells whether there was a signal. */
function stopOnSignals(app: FastifyInstance): AbortSignal {
  const stopping = new AbortController()
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    // The process may have started before, under another name.
    process.removeAllListeners(signal)
    process.on(signal, () => {
      if (stopping.signal.aborted) process.exit(1)
      stopping.abort()
      app.log.info({ signal }, 'stops')
      app.close().then(
        () => process.exit(0),
        (error: unknown) => {
          app.log.error({ err: error }, 'could not stop in order')
          process.exit(1)
        }
      )
    })
  }
  return stopping.signal
}

type Run = (args: string[]) => unknown

/** Answers of a coordinator may contain names from clients. */
const print = (text: string) => void process.stdout.write(safeText(text))

function withHelp(help: string, run: Run): Run {
  return async (args) => {
    if (args.includes('--help') || args.includes('-h')) return print(help)
    const { encryptRequests } = await import('./operate/tls.ts')
    encryptRequests(process.env)
    allowProxyForPeers()
    return run(args)
  }
}

/** These commands are loaded when they are used, because every start of a coordinator would load them too. */
function operate(name: 'tx' | 'locks' | 'clients'): Run {
  return async (args) => {
    const { CLIENTS_HELP, clientsCommand, LOCKS_HELP, locksCommand, TX_HELP, txCommand } = await import(
      './operate/tx-command.ts'
    )
    const { terminalOf } = await import('./operate/terminal.ts')
    const [help, run] = {
      tx: [TX_HELP, txCommand] as const,
      locks: [LOCKS_HELP, locksCommand] as const,
      clients: [CLIENTS_HELP, clientsCommand] as const
    }[name]
    return withHelp(help, (args) => run(args, process.env, terminalOf(process)))(args)
  }
}

function showCluster(): Run {
  return async (args) => {
    const { CLUSTER_HELP, clusterCommand } = await import('./operate/cluster-command.ts')
    const run: Run = async (args) => print(`${(await clusterCommand(args, process.env)).join('\n')}\n`)
    return withHelp(CLUSTER_HELP, run)(args)
  }
}

function makeSecret(name: 'password' | 'token'): Run {
  return async (args) => {
    const { PASSWORD_HELP, passwordCommand, TOKEN_HELP, tokenCommand } = await import('./secret-commands.ts')
    const ask = (text: string) => void process.stderr.write(text)
    const [help, run]: readonly [string, Run] =
      name === 'token'
        ? [TOKEN_HELP, (args) => tokenCommand(args, print)]
        : [PASSWORD_HELP, (args) => passwordCommand(args, process.stdin, ask, print)]
    return withHelp(help, run)(args)
  }
}

async function testAlert(args: string[]): Promise<void> {
  const { TEST_ALERT_HELP, testAlertCommand } = await import('./test-alert.ts')
  if (args.includes('--help') || args.includes('-h')) return print(TEST_ALERT_HELP)
  await testAlertCommand(args, process.env, (line) => print(`${line}\n`))
}

async function checkStore([url]: string[]): Promise<void> {
  if (url === undefined || url.startsWith('-')) return print(COMMANDS)
  process.exitCode = (await kvCheck(url, (line) => print(`${line}\n`))) ? 0 : 1
}

const RUN: ReadonlyMap<string, Run> = new Map<string, Run>([
  ...(['start', 'node', 'gateway'] as const).map((name): [string, Run] => [name, (args) => run(name, args)]),
  ...OPERATOR_COMMANDS.map((name): [string, Run] => [
    name,
    withHelp(OPERATOR_HELP, async (args) => print(`${await operatorCommand(name, args, process.env)}\n`))
  ]),
  ['move', withHelp(MOVE_HELP, (args) => moveCommand(args, process.env, (line) => print(`${line}\n`)))],
  ['cluster', showCluster()],
  ['tx', operate('tx')],
  ['locks', operate('locks')],
  ['clients', operate('clients')],
  ['password', makeSecret('password')],
  ['token', makeSecret('token')],
  ['test-alert', testAlert],
  ['kv-check', checkStore],
  ['worker', worker],
  ['--version', () => print(`${VERSION}\n`)],
  ...['--help', '-h', 'help'].map((name): [string, Run] => [name, () => print(COMMANDS)])
])

async function main([command = 'help', ...args]: string[]): Promise<void> {
  const run = RUN.get(command)
  if (run) return void (await run(args))
  process.stderr.write(`${command} is not a command\n${COMMANDS}`)
  process.exitCode = 2
}

// The reader of the log or of the first line may end before this process. Then only these lines are lost.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
main(process.argv.slice(2)).catch((error: unknown) => {
  const { message, code } = (error ?? {}) as Partial<NodeJS.ErrnoException>
  const exit = () => process.exit(code === 'SEATA_OPTION_INVALID' ? 2 : 1)
  // Under pm2's cluster mode, `write` is asynchronous and needs the encoding. The timer is for a reader that has stalled.
  process.stderr.write(safeText(`fastify-seata: ${message || error}\n`), 'utf8', exit)
  setTimeout(exit, ERROR_WRITE_MS)
})
