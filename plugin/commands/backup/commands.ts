// The commands `backup` and `restore`.

import { statSync } from 'node:fs'
import { backUp } from '../../../tc-core/backup/backup.ts'
import { BackupWriter, type Summary } from '../../../tc-core/backup/file.ts'
import { checkBackup, isOnHold, restore } from '../../../tc-core/backup/restore.ts'
import { safeText } from '../../../tc-core/base/one-line.ts'
import { systemRuntime as clock } from '../../../tc-core/base/runtime.ts'
import { isManagedEtcd } from '../../config/options/values.ts'
import type { Defer } from '../../managed-etcd/folder-store.ts'
import type { Command, Context } from '../common/command.ts'
import { type Flags, optionsOf, withCleanup, withStoreOptions } from '../common/store-command.ts'
import { ON_HOLD } from './loss-list.ts'
import { reporter, sizeText } from './progress.ts'
import { STANDARD_STREAM, saveInput, sendToOutput, temporaryFile } from './standard-streams.ts'
import { openSources, openTargets } from './stores.ts'

const TRIAL =
  'If you only wanted to test the backup, delete this copy and change nothing else. The rest applies if you switch to it.'
const NOT_FINAL =
  'This backup was not made with --final, so a process with the former URL still works on the former store, and this one will lack that work.'

export function defineBackup(command: Command, context: Context): void {
  const about =
    'Copies all data of the coordinator to a new file. The coordinator may keep running. To write to the standard output, give "-" as the file name.'
  withStoreOptions(command.argument('<file>', 'the name of the file'), about, 'default')
    .example('backup seata.backup --kv postgres://seata@db/seata')
    .option(
      '--final',
      'also mark the store as closed, so that no coordinator keeps using it. Use this flag when you move the data to another store'
    )
    .action((path: string, flags: Flags) => withCleanup((defer) => runBackup(path, flags, context, defer)))
}

export function defineRestore(command: Command, context: Context): void {
  const about =
    'Writes a backup to an empty store. You can restore to a different kind of store, for example from SQLite to PostgreSQL. To read from the standard input, give "-" as the file name.'
  withStoreOptions(command.argument('<file>', 'the name of the file'), about, 'the name in the backup')
    .example('restore seata.backup --kv postgres://seata@db/restored')
    .option('--dry-run', 'only check the file')
    .option(
      '--planned-move',
      'do not put the coordinator on hold. Use this flag only if no transaction has run since the backup, or else committed work may be undone'
    )
    .action((path: string, flags: Flags) => withCleanup((defer) => runRestore(path, flags, context, defer)))
}

async function runBackup(name: string, { final, ...flags }: Flags, { env, terminal }: Context, defer: Defer) {
  const { config, given } = await optionsOf(flags, env)
  const isPiped = name === STANDARD_STREAM
  const path = isPiped ? temporaryFile('output', defer) : name
  const print = isPiped ? (line: string) => void process.stderr.write(`${safeText(line)}\n`) : terminal.print
  const file = new BackupWriter(path)
  defer(() => file.close())
  const warn = (text: string) => print(`Warning: ${text}`)
  const stores = await openSources(config, final ? null : path, defer, warn)
  print(`Copying the cluster ${config.cluster} from ${given.kv}`)
  const report = reporter(print)
  const progress = (copied: number, fragments: number) =>
    report(() => `${sizeText(file.bytes)} written, ${copied} of ${fragments} fragments copied`)
  const summary = await backUp(file, {
    ...stores,
    cluster: config.cluster,
    storeId: config.storeId,
    isFinal: final === true,
    clock,
    progress,
    warn
  })
  if (isPiped) await sendToOutput(path)
  print(`Wrote ${isPiped ? 'to standard output' : path}, ${sizeText(file.bytes)}: ${describe(summary)}`)
}

async function runRestore(name: string, { dryRun, plannedMove, ...flags }: Flags, context: Context, defer: Defer) {
  const { print } = context.terminal
  const options = dryRun ? null : await optionsOf(flags, context.env)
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
  const target = { ...(await openTargets(config, defer)), cluster, clock }
  const id = await restore(backup, {
    ...target,
    isPlannedMove: plannedMove === true,
    progress: progressOf('written')
  })
  const next = isManagedEtcd(config.kv)
    ? 'Start one node with this folder, and the others with empty ones'
    : 'Start the coordinator, or the nodes and gateways'
  // After a final backup, this copy is the only one that may serve.
  if (!backup.summary.isFinal) for (const line of [TRIAL, NOT_FINAL]) print(line)
  print(`With --store-id ${id}, a process refuses every other copy of this data.`)
  const hold = !plannedMove || (await isOnHold(target)) ? ` ${ON_HOLD}` : ''
  print(`Restored to ${given.kv}. ${next}${cluster === 'default' ? '' : `, with --cluster ${cluster}`}.${hold}`)
}

function describe({ cluster, storeId, at, fragments, stores }: Summary): string {
  const counted = (count: number, what: string) => `${count} ${what}${count === 1 ? '' : 's'}`
  const size = `${counted(fragments, 'fragment')} in ${counted(stores, 'store')}`
  return `cluster ${cluster}, store id ${storeId}, ${size}, as of ${new Date(at).toISOString()}`
}
