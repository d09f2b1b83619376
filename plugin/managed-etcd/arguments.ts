// The command line of a managed etcd, with the settings that docs/reference/stores.md recommends.
import { formatAddress, parseAddress } from '../../tc-core/base/address.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import type { TlsFiles } from '../../tc-core/storage/common/tls-files.ts'
import type { Config } from '../config/config.ts'
import { tlsOf } from '../config/options/managed-etcd.ts'
import type { EtcdTopology } from './topology.ts'

const schemeOf = (config: Config) => (tlsOf(config) ? 'https' : 'http')

const variableOf = (flag: string) => `ETCD_${flag.replaceAll('-', '_').toUpperCase()}`

/** Our defaults, which etcd's own variables may change. */
const TUNING = {
  // Without these, the database fills up.
  'auto-compaction-mode': 'periodic',
  'auto-compaction-retention': '5m',
  'quota-backend-bytes': 8 * 1024 ** 3,
  // etcd keeps this many writes in memory, and 5,000 more. Up to 3.5 its default is 100,000, which takes gigabytes.
  'snapshot-count': 2_000,
  // Otherwise a member of 3.4 that was cut off deposes the leader when it returns.
  'pre-vote': true,
  'log-level': 'warn'
}

export function peerUrlOf(config: Config, { own }: EtcdTopology): string {
  return `${schemeOf(config)}://${own.peer}`
}

/**
 * Returns all arguments except the `--initial-cluster…` flags, which count only at the first start.
 * @param certificateName if given, etcd accepts only certificates with this name
 */
export function argumentsOf(
  config: Config,
  name: string,
  { ip, own }: EtcdTopology,
  folder: string,
  certificateName?: string
): string[] {
  const tls = tlsOf(config)
  const scheme = schemeOf(config)
  const listen = (address: string) => `${scheme}://${formatAddress({ address: ip, port: parseAddress(address)!.port })}`
  const settings = {
    name,
    'data-dir': folder,
    'listen-client-urls': listen(own.client),
    'advertise-client-urls': `${scheme}://${own.client}`,
    'listen-peer-urls': listen(own.peer),
    'initial-advertise-peer-urls': `${scheme}://${own.peer}`,
    ...Object.fromEntries(
      Object.entries(TUNING).map(([flag, value]) => [flag, process.env[variableOf(flag)] || value])
    ),
    // Keep web pages out. A page can send JSON to any port, but not gRPC, and CORS keeps it from reading etcd's
    // metrics.
    'enable-grpc-gateway': false,
    cors: 'http://none.invalid:1',
    logger: 'zap',
    ...(tls && { ...tlsFlags('', tls), ...tlsFlags('peer-', tls) }),
    ...(certificateName && { 'client-cert-allowed-hostname': certificateName }),
    // etcd refuses to start with both ways of restricting members.
    ...(certificateName && !process.env.ETCD_PEER_CERT_ALLOWED_CN && { 'peer-cert-allowed-hostname': certificateName })
  }
  return Object.entries(settings).map(([flag, value]) => `--${flag}=${value}`)
}

/** With a CA, the port requires a client certificate. */
function tlsFlags(port: '' | 'peer-', { cert, key, ca }: TlsFiles) {
  const own = { [`${port}cert-file`]: cert, [`${port}key-file`]: key }
  return ca === undefined ? own : { ...own, [`${port}trusted-ca-file`]: ca, [`${port}client-cert-auth`]: true }
}

/** The node must control where the data is and how a member joins, so variables cannot set these. */
const OWN = ['initial-cluster', 'initial-cluster-state', 'initial-cluster-token', 'wal-dir', 'config-file']
const NEVER = ['force-new-cluster', 'strict-reconfig-check', 'discovery', 'discovery-srv']

/**
 * The environment for etcd. It omits variables that have a flag, because etcd refuses to start if the two contradict
 * each other, and our own variables, which may contain secrets.
 */
export function environmentFor(args: readonly string[]): NodeJS.ProcessEnv {
  const flags = [...args.map((arg) => arg.slice(2).split('=')[0]!), ...OWN, ...NEVER]
  const taken = new Set(flags.map(variableOf))
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !taken.has(name) && !name.startsWith('SEATA_'))
  )
}

/** Lists the ETCD_ variables that are set but have no effect. */
export function ignoredVariables(args: readonly string[]): string[] {
  const used = [...Object.keys(environmentFor(args)), ...Object.keys(TUNING).map(variableOf)]
  return Object.keys(process.env).filter((name) => name.startsWith('ETCD_') && !used.includes(name))
}

export function warnOfIgnoredVariables(args: readonly string[], logger: Logger): void {
  const variables = ignoredVariables(args)
  if (variables.length > 0)
    logger.warn({ variables }, `these variables are ignored: the node decides them for etcd (${variables.join(', ')})`)
}
