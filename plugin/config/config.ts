// Turns the given options into a complete, checked configuration.

import { Ajv, type ErrorObject, type ValidateFunction } from 'ajv'
import { parseRegistryUrl } from '../../gateway/discovery/registry/url.ts'
import { type JavaUrl, overlapsOf, parseJavaUrl } from '../../gateway/java/java-url.ts'
import { SeataError } from '../../tc-core/base/errors.ts'
import type { Limits } from '../../tc-core/base/limits.ts'
import { withoutLogin } from '../../tc-core/base/secrets.ts'
import type { FormatName } from './options/alerts.ts'
import { ANY_NAME, PEER_ABOVE_LINK } from './options/managed-etcd.ts'
import { isSecret } from './options/option.ts'
import { allowedOf, type Command, MAX_ADVERTISE_LENGTH, OPTIONS, type Option, schemaOf } from './options/options.ts'
import { isManagedEtcd, locateStore, parseValue, sameName, urlsOf } from './options/values.ts'

/** All options of a command with their values. options.ts describes them. */
export interface Config extends Limits {
  host: string
  port: number
  httpPort: number
  name: string
  link: string
  nodes: string
  upstream: string
  registry: string
  discoveryGroups: string
  traceUrl: string
  advertise: string
  kv: string
  storeId: string
  join: string
  etcdPort: number
  etcdCertName: string
  cluster: string
  clusterKey: string
  acceptedClusterKey: string
  tls: string
  tlsClients: string
  tlsCert: string
  tlsKey: string
  tlsCa: string
  access: string
  auditLog: string
  allowedHosts: string
  checkHost: boolean
  alertUrl: string
  alertFormat: 'auto' | FormatName
  alertSecret: string
  consoleUrl: string
  beginRate: number
  beginBurst: number
  workers: string
  learner: boolean
  fragments: number
  lockParts: number
  replicas: number
  shardingStrategy: string
  beginAffinity: string
  logLevel: string
  traceKeep: string
  traceSlow: number
  traceLimit: number
  retryPeriod: number
  maxCommitRetryTimeout: number
  maxRollbackRetryTimeout: number
  rollbackFailedUnlockEnable: boolean
  separateApplications: boolean
  xaerNotaRetryTimeout: number
  rpcTcRequestTimeout: number
  undoLogSaveDays: number
  undoLogDeletePeriod: number
  /** In seconds. */
  snapshotInterval: number
  snapshotRecords: number
  snapshotBytes: number
  historyDays: number
  historyBytes: number
}

/** As in Seata, the port for clients is this far above the HTTP port. So several processes on one machine only need different HTTP ports. */
const PORT_ABOVE_HTTP = 1_000
const LINK_ABOVE_HTTP = 1_900

/**
 * The meta-schema is not loaded: our schemas are generated from the option table, and a test checks them. Loading it would cost more than the check
 * of the options.
 */
const ajv = new Ajv({ useDefaults: true, allErrors: true, meta: false, validateSchema: false })
const validators = new Map<'plugin' | Command, ValidateFunction>()

/** Compiled when needed: a process uses one of the four, and compiling all would take a fifth of the CPU time of a start. */
function validatorOf(kind: 'plugin' | Command): ValidateFunction {
  let validate = validators.get(kind)
  if (!validate) validators.set(kind, (validate = ajv.compile(schemaOf(kind))))
  return validate
}

/**
 * Fills in defaults and checks the options. Throws SEATA_OPTION_INVALID with all mistakes: the key, the value and what is allowed.
 * @param nameOf how the user wrote a key: as a flag, a variable or a key
 */
export function configure(
  given: object,
  kind: 'plugin' | Command,
  nameOf: (key: string) => string = (key) => key
): Config {
  const config = asOptions(given) as unknown as Config
  const known = { ...config }
  const validate = validatorOf(kind)
  const mistakes = validate(config) ? [] : validate.errors!.map((error) => mistake(error, config, nameOf))
  followHttpPort(config, known, kind)
  if (kind === 'node') followJoin(config, known)
  const store = 'kv' in known ? locateStore((given as Config).kv, config.kv) : { kv: config.kv }
  if ('mistake' in store) mistakes.push(`${nameOf('kv')} ${store.mistake}`)
  else if (store.kv !== undefined) config.kv = store.kv
  mistakes.push(...registryMistakes(config.registry).map((why) => `${nameOf('registry')}: ${why}`))
  mistakes.push(...javaMistakes(config.upstream).map((why) => `${nameOf('upstream')} ${why}`))
  mistakes.push(...etcdMistakes(config, kind, nameOf))
  mistakes.push(...pastedFiles(config).map((key) => `${nameOf(key)} must be the name of a file, not its contents`))
  const hasUpstream = config.nodes !== '' || config.upstream !== ''
  if (kind === 'gateway' && !hasUpstream) mistakes.push(wrong('nodes', config, nameOf))
  // A gateway of Java servers alone needs no store.
  if (kind === 'plugin' && config.upstream !== '' && !('kv' in known)) config.kv = ''
  if (mistakes.length === 0 && !completeAdvertise(config, kind)) mistakes.push(wrong('advertise', config, nameOf))
  if (mistakes.length > 0) throw new SeataError('SEATA_OPTION_INVALID', [[...new Set(mistakes)].join('; ')])
  return config
}

/** The given options, with each value in the type of its option. */
function asOptions(given: object): Record<string, unknown> {
  const values = Object.entries(given).map(([key, written]) => {
    const option = OPTIONS.find((o) => o.key === key)
    return [key, option ? parseValue(option, written) : written] as const
  })
  return Object.fromEntries(values.filter(([, value]) => value !== undefined))
}

/** A node has no registries. What is no text has been found to be wrong already. */
function registryMistakes(registry: unknown): string[] {
  if (typeof registry !== 'string') return []
  return urlsOf(registry).flatMap((url) => {
    try {
      parseRegistryUrl(url)
      return []
    } catch (error) {
      return (error as Error).message
    }
  })
}

function javaMistakes(upstream: unknown): string[] {
  const urls = typeof upstream === 'string' ? urlsOf(upstream).map(parseJavaUrl) : []
  const mistakes = urls.filter((url) => typeof url === 'string')
  return mistakes.length > 0 ? mistakes : overlapsOf(urls as JavaUrl[])
}

function followHttpPort(config: Config, given: object, kind: 'plugin' | Command): void {
  const port = (above: number) => Math.min(config.httpPort + above, 65535)
  if (kind === 'plugin' || !(config.httpPort > 0)) return
  if (kind !== 'node' && !('port' in given)) config.port = port(PORT_ABOVE_HTTP)
  if (kind === 'node' && !('link' in given)) config.link = `127.0.0.1:${port(LINK_ABOVE_HTTP)}`
}

/** Replaces the port 0 by the one for clients, if that is known before the gateway listens. Returns whether the address can be used. */
function completeAdvertise(config: Config, kind: 'plugin' | Command): boolean {
  if (kind !== 'node') config.advertise = config.advertise.replace(/:0$/, `:${config.port}`)
  const longest = config.advertise.replace(/:0$/, ':65535')
  return longest.length <= MAX_ADVERTISE_LENGTH && (kind !== 'node' || longest === config.advertise)
}

/** A node finds its own address in the list when it starts; see managed-etcd/topology.ts. */
function followJoin(config: Config, given: object): void {
  if (!config.join) return
  if (!('host' in given)) config.host = ''
  if (!('link' in given)) config.link = config.link.slice(config.link.lastIndexOf(':'))
}

function etcdMistakes(config: Config, kind: 'plugin' | Command, nameOf: (key: string) => string): string[] {
  const { kv, join, link, etcdPort, workers } = config
  if (!isManagedEtcd(kv)) return join ? [`${nameOf('join')} is for the store etcd:DIR only`] : []
  if (kind !== 'node')
    return [`${nameOf('kv')} is ${kv}, which is for nodes only: a single process keeps its data in sqlite:DIR`]
  if (config.etcdCertName && config.etcdCertName !== ANY_NAME && !(config.tlsCert && config.tlsCa))
    return [`${nameOf('etcdCertName')} needs tlsCert and tlsCa`]
  if (workers !== '1')
    return [`${nameOf('workers')} is ${workers}, but a node with the store etcd:DIR is a single process`]
  const port = Number(String(link).split(':').at(-1))
  if (port === 0)
    return [`${nameOf('link')} needs a certain port with the store etcd:DIR, because other nodes must know it`]
  if (etcdPort === 0 && port + PEER_ABOVE_LINK > 65535)
    return [
      `${nameOf('link')} has no room for the ports of etcd above it: use a port up to ${65535 - PEER_ABOVE_LINK}, or set etcdPort`
    ]
  return []
}

function mistake(error: ErrorObject, config: object, nameOf: (key: string) => string): string {
  if (error.keyword === 'additionalProperties') {
    const key = String(error.params.additionalProperty)
    return `${nameOf(key)} is not an option${suggestion(key)}`
  }
  return wrong(error.instancePath.slice(1), config, nameOf)
}

function wrong(key: string, config: object, nameOf: (key: string) => string): string {
  const option = OPTIONS.find((o) => o.key === key)!
  const value = (config as Record<string, unknown>)[key]
  const shown = isSecret(option) ? 'not valid' : shownValue(value)
  return `${nameOf(key)} is ${shown}, but must be ${allowedOf(option)}`
}

/** A block may contain a password under any key, as in `registry: { password: … }`, so its values are not shown. */
function shownValue(value: unknown): string {
  return JSON.stringify(value, function (this: unknown, key, one) {
    if (key !== '' && !Array.isArray(this)) return '…'
    return typeof one === 'string' ? withoutLogin(one) : one
  })
}

/** The beginning of a PEM file, also in base64 as in a Kubernetes secret. */
const PEM = /-----BEGIN |^LS0tLS1CRUdJTi/

/** A private key in the place of its file's name would be logged, and quoted as a file that does not exist. */
function pastedFiles(config: Config): string[] {
  return (['tlsCert', 'tlsKey', 'tlsCa'] as const).filter((key) => PEM.test(String(config[key])))
}

/** Names the closest option, if one is close. */
export function suggestion(key: string): string {
  const near = nearest(key)
  return near ? `, did you mean ${near.key}?` : ''
}

/** The option that was probably meant. */
export function nearest(name: string): Option | undefined {
  // It may be written as a variable, or as in Spring: `seata.port`.
  const same = OPTIONS.find((option) => sameName(option.key, name.replace(/^seata[-_.]/i, '')))
  if (same) return same
  const all = OPTIONS.map((option) => ({ option, edits: distance(option.key.toLowerCase(), name.toLowerCase()) }))
  return all.filter(({ edits }) => edits <= Math.min(2, name.length / 2)).sort((a, b) => a.edits - b.edits)[0]?.option
}

/** The number of edits between two words. */
export function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      const change = row[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1)
      next[j] = Math.min(change, row[j]! + 1, next[j - 1]! + 1)
    }
    row = next
  }
  return row[b.length]!
}
