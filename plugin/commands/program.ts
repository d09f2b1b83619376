// The list of all commands. Each is loaded only when it is called, so that `tx list` loads no server, and `start` no commands for operators.
import type { Command as Server } from '../config/options/option.ts'
import { VERSION } from '../system/version.ts'
import { Command, type Context } from './common/command.ts'
import type { Terminal } from './common/terminal.ts'

/** Adds the description, the options and the action to a command. */
type Define = (command: Command, context: Context) => void

const transactions = () => import('./operate/tx-command.ts')
const cluster = async () => (await import('./operate/cluster-command.ts')).defineCluster
const member = async () => (await import('./operate/member-command.ts')).defineMemberCommand
const move = async () => (await import('./operate/move-command.ts')).defineMove
const testAlert = async () => (await import('./test-alert.ts')).defineTestAlert
const storeSql = async () => (await import('./store-sql.ts')).defineStoreSql
const fenceSql = async () => (await import('./fence-sql.ts')).defineFenceSql
const migrate = async () => (await import('./migrate.ts')).defineMigrate
const atCheck = async () => (await import('./at-sql.ts')).defineAtCheck
const atSql = async () => (await import('./at-sql.ts')).defineAtSql
const backups = () => import('./backup/commands.ts')
const rescue = async () => (await import('./backup/rescue.ts')).defineRescue
const acceptLoss = async () => (await import('./backup/accept-loss.ts')).defineAcceptLoss
const secrets = () => import('./secret-commands.ts')

/** Each usage begins with the name of the command. */
const COMMANDS: readonly (readonly [usage: string, summary: string, load: () => Define | Promise<Define>])[] = [
  ['start [options]', 'a coordinator in one process', () => defineServer('start')],
  ['node [options]', 'a node of a cluster', () => defineServer('node')],
  ['gateway [options]', 'a gateway of a cluster', () => defineServer('gateway')],
  ['kv-check URL…', 'whether each store keeps what the log needs', () => defineKvCheck],
  [
    'status',
    'what is wrong now, on one screen',
    async () => (await import('./operate/status-command.ts')).defineStatus
  ],
  ['tx list', 'transactions; tx --help shows what can be done with them', async () => (await transactions()).defineTx],
  ['locks', 'locked rows, and who waits for them; --hot ranks them', async () => (await transactions()).defineLocks],
  ['clients', 'connected clients', async () => (await transactions()).defineClients],
  ['events', 'what has happened, and who acted', async () => (await transactions()).defineEvents],
  ['cluster', 'nodes, fragments and settings of a cluster; cluster set changes settings', cluster],
  ['drain NAME', 'move everything from a node to the others', member],
  ['leave NAME', 'remove a node from the cluster for good', member],
  ['promote NAME', 'let a learner, or a drained node, lead again', member],
  ['move GROUP --to …', 'move transaction groups between nodes and Java servers', move],
  ['confirm-upgrade', 'use what only the new version understands, once every process has it', member],
  ['backup FILE', 'copy all data of the stores to a file', async () => (await backups()).defineBackup],
  ['restore FILE', 'write a backup to an empty store of any kind', async () => (await backups()).defineRestore],
  ['rescue', 'continue with one etcd member when most of its group are lost', rescue],
  ['accept-loss', 'show what a store has lost, and go on without it', acceptLoss],
  ['test-alert', 'send a test alert, and show what the receiver answers', testAlert],
  ['store-sql DATABASE', 'the table of a store in postgres or mysql, for a user who may not create it', storeSql],
  ['migrate URL', 'create and update the tables and triggers of the client for Node.js', migrate],
  ['fence-sql DATABASE', 'the table that TCC actions and saga steps need, for postgres or mysql', fenceSql],
  ['at-sql URL', 'the table and the triggers that automatic rollback needs in a database', atSql],
  ['at-check URL', 'which tables of a database are ready for automatic rollback', atCheck],
  ['password', 'a password for the access file', async () => (await secrets()).definePassword],
  ['token', 'a token for the access file', async () => (await secrets()).defineToken]
]

const HELP = `${COMMANDS.map(([usage, summary]) => `fastify-seata ${usage.padEnd(19)} ${summary}`).join('\n')}
fastify-seata --version           which version this is
Each command shows its options with --help.`

/** Runs a command line. Rejects with SEATA_OPTION_INVALID if the arguments of the command are wrong. */
export async function runProgram(words: readonly string[], env: NodeJS.ProcessEnv, terminal: Terminal): Promise<void> {
  const [name = 'help', ...args] = words
  if (name === '--version') return terminal.print(VERSION)
  if (['help', '--help', '-h'].includes(name)) return terminal.print(HELP)
  if (name === 'worker') return (await import('../workers/worker.ts')).runWorker()
  const [, , load] = COMMANDS.find(([usage]) => usage.split(' ')[0] === name) ?? []
  if (!load) {
    process.stderr.write(`${name.replace(/=.*/s, '=…')} is not a command\n${HELP}\n`)
    process.exitCode = 2
    return
  }
  const define = await load()
  const command = new Command(name).helpOption(false).enablePositionalOptions()
  define(command, { args, env, terminal })
  // Help comes before any mistake in the other arguments. A command without a description has its own.
  const wantsHelp = args.includes('--help') || args.includes('-h')
  if (wantsHelp && command.description() !== '') return terminal.print(command.helpInformation())
  await command.parseAsync(args, { from: 'user' })
}

/** These commands accept more spellings than commander does, so arguments.ts reads their flags. */
function defineServer(name: Server): Define {
  return (command, { args, env, terminal }) =>
    command.uncheckedAction(async () => {
      const { helpText, loadArguments } = await import('./common/arguments.ts')
      const loaded = await loadArguments(name, args, env)
      if (loaded.help) return terminal.print(helpText(name))
      const { serve } = await import('./serve.ts')
      await serve(name, args, loaded)
    })
}

function defineKvCheck(command: Command, { args, terminal }: Context): void {
  command.uncheckedAction(async () => {
    if (args.length === 0 || args.some((arg) => arg.startsWith('-'))) return terminal.print(HELP)
    const { checkStores } = await import('./kv-check.ts')
    process.exitCode = (await checkStores(args, terminal.print)) ? 0 : 1
  })
}
