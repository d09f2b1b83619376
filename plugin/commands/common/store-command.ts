// Helpers for the commands that work directly on a store, without a coordinator.
import type { Defer } from '../../managed-etcd/folder-store.ts'
import { invalid } from '../../system/invalid.ts'
import { type Arguments, loadArguments, readArguments } from './arguments.ts'
import type { Command } from './command.ts'
import { type ContainerServer, serverOfContainer } from './container.ts'

export type Flags = Readonly<Record<string, string | true>>

/** @param cluster the default of --cluster, if the command has that option */
export function withStoreOptions(command: Command, description: string, cluster?: string): Command {
  command
    .description(description)
    .option(
      '--kv <URL>',
      'the URL of the store (SEATA_KV). Use the same URL as for "fastify-seata start", or a JDBC URL'
    )
    .option('--stores <URLS>', 'the additional stores, if the cluster has several (SEATA_STORES)')
    .option('--config <FILE>', "read these options from a coordinator's configuration file (SEATA_CONFIG)")
  if (cluster) command.option('--cluster <NAME>', `the name of the cluster (SEATA_CLUSTER). Default: ${cluster}`)
  return command
}

/**
 * Finds the store as a server does. A backup of the wrong store would go unnoticed, so the default counts only in a
 * container whose server is known to use it.
 */
export async function findStore(flags: Flags, env: NodeJS.ProcessEnv): Promise<Arguments> {
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
  const ofNode = readArguments('node', args, env)
  const server = serverOfContainer()
  if (server && server.command !== 'gateway' && !namesOtherStore(flags, env, server)) {
    const own = await loadArguments(server.command, [...server.args, ...args], env)
    return { ...own, given: { kv: own.config.kv, ...own.given }, config: { ...ofNode.config, ...own.config } }
  }
  // Only `start` takes its store from the settings of Seata's server.
  const options = 'kv' in ofNode.given || flags.stores ? ofNode : await loadArguments('start', args, env)
  if ('kv' in options.given) return { ...options, config: { ...ofNode.config, ...options.config } }
  const orNode = server?.command === 'gateway' ? ", or run this in a node's container: a gateway has no store" : ''
  throw invalid(`name the store with --kv or SEATA_KV${orNode}`)
}

function namesOtherStore(flags: Flags, env: NodeJS.ProcessEnv, { variables }: ContainerServer): boolean {
  const isChanged = (name: string) => name in env && !variables.includes(`${name}=${env[name]}`)
  return ['kv', 'stores', 'config', 'cluster'].some((key) => key in flags || isChanged(`SEATA_${key.toUpperCase()}`))
}

/** Like `findStore`, but refuses `memory:`. For commands that work on stored data. */
export async function optionsOf(flags: Flags, env: NodeJS.ProcessEnv): Promise<Arguments> {
  const options = await findStore(flags, env)
  if (options.config.kv === 'memory:') throw invalid('the store memory: exists only within one process')
  return options
}

/**
 * Runs `work`, and then its cleanups in reverse order. They also run after a signal, which would otherwise leave an
 * etcd running, or a partial file.
 */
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
