// What the commands share that work on a store itself, without a coordinator.
import type { Defer } from '../../managed-etcd/folder-store.ts'
import { invalid } from '../../system/invalid.ts'
import { readArguments } from '../common/arguments.ts'
import type { Command } from '../common/command.ts'

export type Flags = Readonly<Record<string, string | true>>

export function withStoreOptions(command: Command, description: string, cluster: string): Command {
  return command
    .description(description)
    .option('--kv <URL>', 'the store, as for a node (SEATA_KV)')
    .option('--stores <URLS>', 'the further stores of a cluster (SEATA_STORES)')
    .option('--cluster <NAME>', `the name of the cluster (SEATA_CLUSTER). Default: ${cluster}`)
    .option('--config <FILE>', 'the file of a coordinator or node (SEATA_CONFIG)')
}

/** The variables and the file of a node apply. There is no default store: a backup of the wrong one would go unnoticed. */
export function optionsOf(flags: Flags, env: NodeJS.ProcessEnv) {
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
  const options = readArguments('node', args, env)
  if (!('kv' in options.given)) throw invalid('name the store with --kv or SEATA_KV')
  if (options.config.kv === 'memory:') throw invalid('the store memory: exists only within one process')
  return options
}

/** Also cleans up after a signal, which would otherwise leave an etcd running and a part of a file. */
export async function withCleanup(work: (defer: Defer) => Promise<void>): Promise<void> {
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
