// `--check`: prints the settings that a server would start with. It opens no port and no store, and writes no file.
import { existsSync } from 'node:fs'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { refuseOnDeno } from '../../../tc-core/base/node-version.ts'
import { checkStoreUrl } from '../../../tc-core/storage/check-url.ts'
import { unusedSecret } from '../../alerts/delivery.ts'
import type { Config } from '../../config/config.ts'
import { type Command, defaultOf, optionsFor } from '../../config/options/options.ts'
import { routeGroupsOf } from '../../config/options/routes.ts'
import { isManagedEtcd, urlsOf } from '../../config/options/values.ts'
import { workersOf } from '../../config/options/workers.ts'
import { checkEtcd } from '../../managed-etcd/check.ts'
import { findTopology, withListenAddress } from '../../managed-etcd/topology.ts'
import { warnIfServicesOpen } from '../../participants/feature.ts'
import { parseParticipants } from '../../participants/participants-file.ts'
import { warnIfOpen } from '../../server/features.ts'
import { openSecurity } from '../../server/security.ts'
import { WorkerContext } from '../../server/worker-context.ts'
import { refuseLoneNode, refuseUnfinishedFolder, unsharedFolder } from '../../shared-state/rule.ts'
import { invalid } from '../../system/invalid.ts'
import { limitClients } from '../../system/open-files.ts'
import { Shutdown } from '../../system/shutdown.ts'
import { WatchedFiles } from '../../system/watched-files.ts'
import { readSdkSettings } from '../../telemetry/telemetry.ts'
import { temporaryFolder } from '../../workers/store.ts'
import { type Arguments, peekArguments, shownOptions } from '../common/arguments.ts'
import type { Context } from '../common/command.ts'
import { notesOf } from '../common/notes.ts'
import { plain } from '../common/terminal.ts'
import { checkLocalStore } from './local-store.ts'
import { checkFolder, checkListener, checkReadable } from './machine.ts'
import { listenersOf, refuseImpossiblePorts, settingOf } from './ports.ts'

const FILE_OPTIONS = ['access', 'participants', 'tlsCert', 'tlsKey', 'tlsCa'] as const
const DERIVED = 'derived from other settings'

/** Rejects with SEATA_OPTION_INVALID. */
export async function check(command: Command, { args, env, terminal: { print } }: Context): Promise<void> {
  const loaded = await peekArguments(command, args, env)
  const topology = isManagedEtcd(loaded.config.kv) ? await findTopology(loaded.config) : null
  const config = topology ? withListenAddress(topology, loaded.config) : loaded.config
  for (const line of settingLines(command, config)) print(line)
  print('')
  const say = (label: string) => (_: object, text: string) => print(`${label}: ${plain(text)}`)
  const logger: Logger = { debug() {}, info: say('note'), warn: say('warning'), error: say('warning') }
  for (const { level, text } of notesOf(loaded)) logger[level]({}, text)
  readSdkSettings(env, logger)
  try {
    await checkStores(command, loaded, logger)
    await checkServer(command, config, logger)
    await checkMachine(command, config)
    if (topology) await checkEtcd(config, topology, logger)
  } catch (error) {
    throw invalid((error as Error).message)
  }
  print('The settings are valid. No port and no store was opened, so a start can still fail there.')
}

/** The given options come last, where a terminal still shows them. */
function settingLines(command: Command, config: Config): string[] {
  const implicit = optionsFor(command)
    .filter(({ key, isObsolete }) => !isObsolete && !(key in config.sources))
    .map((option) => [option.key, Reflect.get(config, option.key) === defaultOf(command, option) ? 'default' : DERIVED])
  const sources: Record<string, string> = { ...Object.fromEntries(implicit), ...config.sources }
  const keys = Object.keys(sources)
  const shown = shownOptions(config, keys)
  const width = Math.max(...keys.map(({ length }) => length))
  return keys.map((key) => {
    const value = String(shown[key]) || '""'
    return plain(`${key.padEnd(width)}  ${value.padEnd(width)}  (${sources[key]})`)
  })
}

async function checkStores(command: Command, { config, sharing }: Arguments, logger: Logger): Promise<void> {
  for (const url of [config.kv ?? '', ...urlsOf(config.stores ?? '')]) {
    try {
      checkStoreUrl(url)
    } catch (error) {
      throw invalid(`${(error as Error).message}. Change ${settingOf(config, url === config.kv ? 'kv' : 'stores')}`)
    }
  }
  if (command === 'node') refuseLoneNode(config, sharing)
  if (command === 'start') await refuseUnfinishedFolder(config, sharing)
  const folder = command === 'start' && unsharedFolder(config)
  if (folder)
    logger.warn({}, `a start uses the store in ${folder} only if it has held transactions, which was not checked`)
}

async function checkMachine(command: Command, config: Config): Promise<void> {
  refuseOnDeno('a server')
  const listeners = listenersOf(command, config)
  await refuseImpossiblePorts(listeners)
  for (const listener of listeners) await checkListener(listener)
  if (command === 'gateway') return
  await checkLocalStore(config)
  if (workersOf(config.workers) === 1) return
  const folder = temporaryFolder()
  if (!existsSync(folder)) throw invalid(`workers need the folder ${folder}: create it, or change TMPDIR`)
  checkFolder(folder, 'TMPDIR, which workers need')
}

/** Reads the files that the options name, as a start does. */
async function checkServer(command: Command, config: Config, logger: Logger): Promise<void> {
  for (const key of FILE_OPTIONS) if (config[key]) checkReadable(config[key], settingOf(config, key))
  const [shutdown, worker] = [new Shutdown(logger), new WorkerContext()]
  const security = await openSecurity({ ...config, auditLog: '' }, logger, worker, shutdown)
  await shutdown.run()
  const served = routeGroupsOf(config.routes ?? 'all')
  if (served.has('api')) warnIfOpen({ config, logger, worker }, config.host)
  if (config.participants) {
    new WatchedFiles([config.participants], ([bytes]) => parseParticipants(bytes!), logger).close()
    if (served.has('services')) warnIfServicesOpen({ config, logger, security })
  }
  if (command !== 'node') limitClients(config.maxClients, logger)
  const { alertUrl: url, alertFormat: format, alertSecret: secret } = config
  const unused = url && unusedSecret({ url, format, secret })
  if (unused) logger.warn({}, unused)
}
