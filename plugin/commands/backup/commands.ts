// The commands `backup` and `restore`.
import { statSync } from 'node:fs'
import { backUp } from '../../../tc-core/backup/backup.ts'
import { BackupWriter, type Summary } from '../../../tc-core/backup/file.ts'
import { checkBackup, restore } from '../../../tc-core/backup/restore.ts'
import { safeText } from '../../../tc-core/base/one-line.ts'
import { systemRuntime as clock } from '../../../tc-core/base/runtime.ts'
import { isManagedEtcd } from '../../config/options/values.ts'
import type { Defer } from '../../managed-etcd/folder-store.ts'
import { invalid } from '../../system/invalid.ts'
import { readArguments } from '../common/arguments.ts'
import type { Command, Context } from '../common/command.ts'
import { reporter, sizeText } from './progress.ts'
import { STANDARD_STREAM, saveInput, sendToOutput, temporaryFile } from './standard-streams.ts'
import { openSources, openTargets } from './stores.ts'

type Flags = Readonly<Record<string, string | true>>

function withStoreOptions(command: Command, description: string, cluster: string): Command {
  return command
    .description(description)
    .argument('<file>', 'the name of the file')
    .option('--kv <URL>', 'the store, as for a node (SEATA_KV)')
    .option('--stores <URLS>', 'the further stores of a cluster (SEATA_STORES)')
    .option('--cluster <NAME>', `the name of the cluster (SEATA_CLUSTER). Default: ${cluster}`)
    .option('--config <FILE>', 'the file of a coordinator or node (SEATA_CONFIG)')
}

export function defineBackup(command: Command, context: Context): void {
  const about =
    'fastify-seata backup FILE --kv URL: copies all data to a new file, also while the coordinator runs. - is standard output'
  withStoreOptions(command, about, 'default').action((path: string, flags: Flags) =>
    withCleanup((defer) => runBackup(path, flags, context, defer))
  )
}

export function defineRestore(command: Command, context: Context): void {
  const about =
    'fastify-seata restore FILE --kv URL: writes a backup to an empty store of any kind. - is standard input'
  withStoreOptions(command, about, 'that in the backup')
    .option('--dry-run', 'only check the file')
    .action((path: string, flags: Flags) => withCleanup((defer) => runRestore(path, flags, context, defer)))
}

async function runBackup(name: string, flags: Flags, { env, terminal }: Context, defer: Defer) {
  const { config, given } = optionsOf(flags, env)
  const isPiped = name === STANDARD_STREAM
  const path = isPiped ? temporaryFile('output', defer) : name
  const print = isPiped ? (line: string) => void process.stderr.write(`${safeText(line)}\n`) : terminal.print
  const file = new BackupWriter(path)
  defer(() => file.close())
  const warn = (text: string) => print(`Warning: ${text}`)
  const stores = await openSources(config, path, defer, warn)
  print(`Copying the cluster ${config.cluster} from ${given.kv}`)
  const report = reporter(print)
  const progress = (copied: number, fragments: number) =>
    report(() => `${sizeText(file.bytes)} written, ${copied} of ${fragments} fragments copied`)
  const summary = await backUp(file, {
    ...stores,
    cluster: config.cluster,
    storeId: config.storeId,
    clock,
    progress,
    warn
  })
  if (isPiped) await sendToOutput(path)
  print(`Wrote ${isPiped ? 'to standard output' : path}, ${sizeText(file.bytes)}: ${describe(summary)}`)
}

async function runRestore(name: string, { dryRun, ...flags }: Flags, context: Context, defer: Defer) {
  const { print } = context.terminal
  const options = dryRun ? null : optionsOf(flags, context.env)
  const path = name === STANDARD_STREAM ? await saveInput(defer) : name
  const { size } = statSync(path)
  const report = reporter(print)
  const progressOf = (what: string) => (bytes: number) =>
    report(() => `${Math.floor((100 * bytes) / size)} % of ${sizeText(size)} ${what}`)
  const backup = await checkBackup(path, progressOf('checked'))
  print(`${name === STANDARD_STREAM ? 'The backup' : path} is intact: ${describe(backup.summary)}`)
  if (!options) return
  const { config, given } = options
  const cluster = 'cluster' in given ? config.cluster : backup.summary.cluster
  await restore(backup, { ...(await openTargets(config, defer)), cluster, clock, progress: progressOf('written') })
  const next = isManagedEtcd(config.kv)
    ? 'Start one node with this folder, and the others with empty ones'
    : 'Start the coordinator, or the nodes and gateways'
  print(`Restored to ${given.kv}. ${next}${cluster === 'default' ? '' : `, with --cluster ${cluster}`}.`)
}

/** The variables and the file of a node apply. There is no default store: a backup of the wrong one would go unnoticed. */
function optionsOf(flags: Flags, env: NodeJS.ProcessEnv) {
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
  const options = readArguments('node', args, env)
  if (!('kv' in options.given)) throw invalid('name the store with --kv or SEATA_KV')
  if (options.config.kv === 'memory:') throw invalid('the store memory: exists only within one process')
  return options
}

function describe({ cluster, storeId, at, fragments, stores }: Summary): string {
  const counted = (count: number, what: string) => `${count} ${what}${count === 1 ? '' : 's'}`
  const size = `${counted(fragments, 'fragment')} in ${counted(stores, 'store')}`
  return `cluster ${cluster}, store id ${storeId}, ${size}, as of ${new Date(at).toISOString()}`
}

/** Also cleans up after a signal, which would otherwise leave an etcd running and a part of a file. */
async function withCleanup(work: (defer: Defer) => Promise<void>): Promise<void> {
  const undos: Parameters<Defer>[0][] = []
  let cleaning: Promise<void> | undefined
  const undoAll = async () => {
    for (let undo = undos.pop(); undo; undo = undos.pop()) await undo()
  }
  const cleanUp = () => (cleaning ??= undoAll())
  const interrupt = () => void cleanUp().finally(() => process.exit(1))
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt)
  try {
    await work((undo) => undos.push(undo))
  } finally {
    await cleanUp()
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt)
  }
}
