// `--check`: prints the settings that a server would start with. It opens no port, and writes nothing.
import { existsSync } from 'node:fs'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { refuseOnDeno } from '../../../tc-core/base/node-version.ts'
import { checkStoreUrl } from '../../../tc-core/storage/check-url.ts'
import { unusedSecret } from '../../alerts/delivery.ts'
import type { Config } from '../../config/config.ts'
import { type Command, defaultOf, optionsFor } from '../../config/options/options.ts'
import { isManagedEtcd, urlsOf } from '../../config/options/values.ts'
import { workersOf } from '../../config/options/workers.ts'
import { checkEtcd } from '../../managed-etcd/check.ts'
import { findTopology, withListenAddress } from '../../managed-etcd/topology.ts'
import { installedVersion, refuseSkippedVersion } from '../../managed-etcd/version.ts'
import { parseParticipants } from '../../participants/participants-file.ts'
import { refuseOpenGateway, refuseOpenNode } from '../../security/open-links.ts'
import { openSecurity, reachOf } from '../../server/security.ts'
import { WorkerContext } from '../../server/worker-context.ts'
import { refuseLoneNode, refuseUnfinishedFolder } from '../../shared-state/rule.ts'
import { invalid } from '../../system/invalid.ts'
import { limitClients } from '../../system/open-files.ts'
import { Shutdown } from '../../system/shutdown.ts'
import { WatchedFiles } from '../../system/watched-files.ts'
import { readSdkSettings } from '../../telemetry/telemetry.ts'
import { temporaryFolder } from '../../workers/store.ts'
import { type Arguments, peekArguments, shownOptions } from '../common/arguments.ts'
import type { Context } from '../common/command.ts'
import { notesOf, refuseLostProtection } from '../common/notes.ts'
import { plain } from '../common/terminal.ts'
import { checkLocalStore, peekStore } from './local-store.ts'
import { checkFolder, checkListener, checkReadable, NotHere, notInstalled } from './machine.ts'
import { listenersOf, refuseImpossiblePorts, settingOf } from './ports.ts'
import { checkStoreSettings } from './store-settings.ts'

const FILE_OPTIONS = ['access', 'participants', 'tlsCert', 'tlsKey', 'tlsCa'] as const
const DERIVED = 'derived from other settings'
const NEEDS_CREDENTIAL =
  'the API, the console, the metrics and the routes for services need a credential: set the option access, or list them in open'
const VALID = 'The settings are valid. No port was opened and nothing was written, so a start can still fail there.'
const VALID_ELSEWHERE =
  'The settings are valid only for another machine or user: a start would fail here. With --strict, this check fails too.'

/**
 * Prints and checks the settings. Rejects with SEATA_OPTION_INVALID if they are not valid.
 * @param isStrict whether the server will run on this machine and as this user
 */
export async function check(
  command: Command,
  { args, env, terminal: { print } }: Context,
  isStrict: boolean
): Promise<void> {
  // A store that cannot be read is reported below, with its reason.
  const loaded = await peekArguments(command, args, env, (kv) => peekStore(kv).catch(() => null))
  const topology = isManagedEtcd(loaded.config.kv) ? await findTopology(loaded.config) : null
  const config = topology ? withListenAddress(topology, loaded.config) : loaded.config
  for (const line of settingLines(command, config)) print(line)
  print('')
  const say = (label: string) => (_: object, text: string) => print(`${label}: ${plain(text)}`)
  const logger: Logger = { debug() {}, info: say('note'), warn: say('warning'), error: say('warning') }
  for (const { level, text } of notesOf(loaded)) logger[level]({}, text)
  readSdkSettings(env, logger)
  refuseLostProtection(loaded)
  try {
    await checkStores(command, loaded)
    await checkServer(command, config, topology?.own.client, logger)
    await refuseImpossiblePorts(listenersOf(command, config))
    if (topology) await checkEtcd(config, topology, logger)
    for (const url of storesOf(config)) await checkStoreSettings(url, logger)
    const obstacles = await obstaclesHere(command, config, logger)
    if (isStrict && obstacles.length > 0) throw invalid(obstacles.join('; '))
    for (const text of obstacles) logger.warn({}, text)
    print(obstacles.length > 0 ? VALID_ELSEWHERE : VALID)
  } catch (error) {
    throw invalid((error as Error).message)
  }
}

/** Formats one line for each option. The options that were set come last, where a terminal still shows them. */
function settingLines(command: Command, config: Config): string[] {
  const implicit = optionsFor(command)
    .filter(({ key }) => !(key in config.sources))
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

function storesOf({ kv, stores, nodes }: Config): string[] {
  return nodes ? [] : [kv ?? '', ...urlsOf(stores ?? '')]
}

async function checkStores(command: Command, { config, sharing }: Arguments): Promise<void> {
  for (const url of [config.kv ?? '', ...urlsOf(config.stores ?? '')]) {
    try {
      checkStoreUrl(url)
    } catch (error) {
      throw invalid(`${(error as Error).message}. Change ${settingOf(config, url === config.kv ? 'kv' : 'stores')}`)
    }
  }
  if (command === 'node') refuseLoneNode(config, sharing)
  if (command === 'start') await refuseUnfinishedFolder(config, sharing)
}

/** Lists what prevents a start only on this machine or for this user. Rejects for all other mistakes. */
async function obstaclesHere(command: Command, config: Config, logger: Logger): Promise<string[]> {
  refuseOnDeno('a server')
  const checks = listenersOf(command, config).map((listener) => () => checkListener(listener))
  if (command !== 'gateway') checks.push(() => checkLocalStore(command, config, logger))
  if (command !== 'gateway' && workersOf(config.workers) > 1) checks.push(checkTemporaryFolder)
  if (isManagedEtcd(config.kv))
    checks.push(() =>
      installedVersion().then((version) => refuseSkippedVersion(config.kv.slice('etcd:'.length), version), notInstalled)
    )
  const obstacles = new Set<string>()
  for (const one of checks)
    await one().catch((error: unknown) => {
      if (!(error instanceof NotHere)) throw error
      obstacles.add(error.message)
    })
  return [...obstacles]
}

async function checkTemporaryFolder(): Promise<void> {
  const folder = temporaryFolder()
  if (!existsSync(folder)) throw new NotHere(`workers need the folder ${folder}: create it, or change TMPDIR`)
  checkFolder(folder, 'TMPDIR, which workers need')
}

/** Reads the files that the options name, as a start does. */
async function checkServer(command: Command, config: Config, etcd: string | undefined, logger: Logger): Promise<void> {
  for (const key of FILE_OPTIONS) if (config[key]) checkReadable(config[key], settingOf(config, key))
  const [shutdown, worker] = [new Shutdown(logger), new WorkerContext()]
  const { policy } = await openSecurity({ ...config, auditLog: '' }, reachOf(config.host), logger, worker, shutdown)
  await shutdown.run()
  if (command === 'node') refuseOpenNode(config, etcd, policy)
  else refuseOpenGateway(config, policy)
  if (!policy.trustsLoopback && !policy.hasLogins && !policy.isOpen('api')) logger.info({}, NEEDS_CREDENTIAL)
  if (config.participants)
    new WatchedFiles([config.participants], ([bytes]) => parseParticipants(bytes!), logger).close()
  if (command !== 'node') limitClients(config.maxClients, logger)
  const { alertUrl: url, alertFormat: format, alertSecret: secret } = config
  const unused = url && unusedSecret({ url, format, secret })
  if (unused) logger.warn({}, unused)
}
