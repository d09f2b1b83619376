// Reads the URL of a database, in the forms that libpq, MySQL, JDBC, Prisma and hosting providers use.
import { percentDecoded as decoded } from '../../base/address.ts'
import { splitUrl } from '../../base/url.ts'
import { type Durable, parseDurable } from '../common/durable.ts'
import { type TlsFiles, tlsFilesIn } from '../common/tls-files.ts'

/** As in libpq. `prefer` encrypts if the server can; only the last two check its certificate. */
export type TlsMode = 'disable' | 'prefer' | 'require' | 'verify-ca' | 'verify-full'

export interface Server {
  /** A path stands for a Unix socket. */
  readonly host: string
  readonly port: number
}

export interface SqlAddress {
  /** The URL without the login and the options. */
  readonly shown: string
  /** See server-choice.ts. */
  readonly servers: readonly Server[]
  readonly user: string
  readonly password: string
  readonly database: string
  readonly tlsMode: TlsMode
  readonly tlsFiles: TlsFiles
  /** Options for Node.js, if the URL allows only the newest version of TLS. */
  readonly minTls?: { readonly minVersion: 'TLSv1.3' }
  /** PostgreSQL's parameter of that name: see channel-binding.ts. Default: it is used if the server offers it. */
  readonly channelBinding?: 'require' | 'disable'
  /** Without TLS, a login may ask MySQL for the key that encrypts the password. */
  readonly allowPublicKeyRetrieval: boolean
  /** PostgreSQL's parameter of that name, by which some providers find the server. */
  readonly options: string
  /** JDBC's `currentSchema`: where a user who may not create schemas gets the table. */
  readonly searchPath: string
  readonly linearizableReads: boolean
  readonly durable?: Durable
}

const plain = (name: string) => name.toLowerCase().replace(/[-_\s"]/g, '')

const ON = /^(true|yes|1)$/i
/** Parameters that name the mode, the most exact first. */
const MODE_NAMES = ['sslmode', 'sslaccept', 'ssl', 'tls', 'usessl']
const MODES: Readonly<Record<TlsMode, readonly string[]>> = {
  disable: ['disable', 'disabled', 'false', '0'],
  prefer: ['prefer', 'preferred', 'allow'],
  require: ['require', 'required', 'noverify', 'skipverify', 'acceptinvalidcerts', '{rejectunauthorized:false}'],
  'verify-ca': ['verifyca'],
  'verify-full': ['verifyfull', 'verifyidentity', 'strict', 'true', '1', '{rejectunauthorized:true}']
}
const FILES = { ca: ['ca', 'sslca', 'sslrootcert'], cert: ['cert', 'sslcert'], key: ['key', 'sslkey'] }
/** Parameters of JDBC drivers that change the mode, or list the versions of TLS. */
const JDBC_NAMES = [
  'requiressl',
  'verifyservercertificate',
  'trustservercertificate',
  'sslfactory',
  'enabledtlsprotocols',
  'tlsversions'
]
/** Parts of the names of parameters that protect a connection or its login, in the drivers of all languages. */
const PROTECTS =
  /^(ca|key|channelbinding)$|ssl|tls|cert|crypt|cipher|fingerprint|(key|trust)store|pub(lic)?key|gssenc|require(auth|peer)|restrictedauth|disabledauth|authenticationplugin|krb|kerberos/
/** Parameters whose defaults libpq takes from variables, such as PGSSLMODE. */
const PG_VARIABLES = ['sslmode', 'sslrootcert', 'sslcert', 'sslkey']

/**
 * Throws an error without secrets. Unknown parameters are ignored, because an app's URL has those of its own driver,
 * unless they protect the connection.
 */
export function parseSqlUrl(url: string, defaultPort: number, env = process.env): SqlAddress {
  const parts = splitUrl(url, { prefersPassword: true })
  if (typeof parts === 'string') throw new Error(parts)
  const { scheme, login, hosts, path: database = '', query } = parts
  if (database === '' || database.includes('/'))
    throw new Error('the URL must name a database: USER:PASSWORD@HOST:PORT/DATABASE')
  const given = new Map([...new URLSearchParams(query)].map(([name, value]) => [plain(name), value]))
  const first = (...names: string[]) => names.map((name) => given.get(name)).find((value) => value !== undefined)
  const known = [
    ...MODE_NAMES,
    ...JDBC_NAMES,
    ...Object.values(FILES).flat(),
    'allowpublickeyretrieval',
    'channelbinding'
  ]
  const unknown = protectionsIn(query)
    .map(plain)
    .find((name) => !known.includes(name))
  if (unknown) throw new Error(`the parameter ${unknown} is not supported: use sslmode, ca, cert and key`)
  if (scheme.startsWith('postgres'))
    for (const names of [MODE_NAMES, ...Object.values(FILES)]) {
      const value = names.map((name) => PG_VARIABLES.includes(name) && env[`PG${name.toUpperCase()}`]).find(Boolean)
      if (value && first(...names) === undefined) given.set(names[0]!, value)
    }
  const mode = modeOf(writtenMode(scheme, given), first(...FILES.ca) !== undefined)
  const isPostgres = scheme.startsWith('postgres')
  const channelBinding = channelBindingOf(first('channelbinding') ?? (isPostgres ? env.PGCHANNELBINDING : ''))
  if (channelBinding === 'require' && !isPostgres) throw new Error('channel_binding is for PostgreSQL: use sslmode')
  const reads = first('reads') ?? 'stale'
  if (reads !== 'stale' && reads !== 'linearizable') throw new Error('reads must be stale or linearizable')
  const files = new URLSearchParams()
  for (const [name, spellings] of Object.entries(FILES)) {
    const path = first(...spellings)
    if (path && path !== 'system') files.set(name, path)
  }
  const places = first('socket', 'socketpath', 'host') ?? decoded(hosts)
  // The name of PostgreSQL's socket contains the port.
  const ownPort = first('host') === undefined ? undefined : /:(\d+)$/.exec(hosts)?.[1]
  return {
    shown: `${scheme}://${hosts}/${database}`,
    servers: places.split(',').map((place) => serverOf(place, first('port') ?? ownPort ?? String(defaultPort))),
    user: first('user') ?? login?.user ?? '',
    password: first('password') ?? login?.password ?? '',
    database: decoded(database),
    // Prisma asks for the check of the certificate with a parameter of its own.
    tlsMode: mode !== 'disable' && first('sslaccept') === 'strict' ? 'verify-full' : mode,
    tlsFiles: tlsFilesIn(files),
    ...(first('tlsversions', 'enabledtlsprotocols')?.trim() === 'TLSv1.3' && { minTls: { minVersion: 'TLSv1.3' } }),
    ...(channelBinding && { channelBinding }),
    allowPublicKeyRetrieval: ON.test(first('allowpublickeyretrieval') ?? ''),
    options: first('options') ?? '',
    searchPath: first('currentschema') ?? '',
    linearizableReads: reads === 'linearizable',
    ...(given.has('durable') && { durable: parseDurable(first('durable')) })
  }
}

/** The names of the parameters that protect a connection or its login, as they are written. */
export function protectionsIn(query: string | undefined): string[] {
  const protects = (name: string, value: string) =>
    // Only the value `require` of `gssencmode` promises anything.
    name === 'gssencmode' ? value === 'require' : PROTECTS.test(name)
  return [...new URLSearchParams(query)].filter(([name, value]) => protects(plain(name), value)).map(([name]) => name)
}

export function channelBindingOf(written: string | null | undefined): SqlAddress['channelBinding'] {
  if (written === 'require' || written === 'disable') return written
  if (written && written !== 'prefer') throw new Error('channel_binding must be require, prefer or disable')
  return undefined
}

/** Also reads JDBC's parameters. `useSSL=true` checks the certificate unless another one turns that off. */
function writtenMode(scheme: string, given: ReadonlyMap<string, string>): string | undefined {
  const name = MODE_NAMES.find((name) => given.has(name))
  const written = name && given.get(name)
  const isOn = (name: string) => ON.test(given.get(name) ?? '')
  const factory = given.get('sslfactory')
  if (factory && !/^org\.postgresql\.ssl\.(NonValidating|LibPQ|DefaultJavaSSL)Factory$/.test(factory))
    throw new Error('this sslfactory is not supported: use sslmode, ca, cert and key')
  if (name !== undefined && !isOn(name)) return written
  if (name && (isOn('trustservercertificate') || factory?.includes('NonValidating'))) return 'require'
  if (scheme !== 'mysql' || (name ?? 'usessl') !== 'usessl')
    return written ?? (isOn('requiressl') ? 'require' : undefined)
  if (name && !given.has('verifyservercertificate')) return 'verify-full'
  if (isOn('verifyservercertificate')) return 'verify-ca'
  return isOn('requiressl') ? 'require' : name && 'prefer'
}

function modeOf(written: string | undefined, hasCa: boolean): TlsMode {
  if (written === undefined) return hasCa ? 'verify-full' : 'prefer'
  const modes = Object.keys(MODES) as TlsMode[]
  const mode = modes.find((mode) => MODES[mode].includes(plain(written)))
  if (!mode) throw new Error(`sslmode must be one of ${modes.join(', ')}`)
  return hasCa && (mode === 'require' || mode === 'prefer') ? 'verify-ca' : mode
}

function serverOf(place: string, defaultPort: string): Server {
  const [, host, port = defaultPort] = /^(\/.+|\[.+\]|[^:\s]+)(?::(\d+))?$/.exec(place) ?? []
  if (!host || !(Number(port) >= 1 && Number(port) <= 65_535)) throw new Error('a server must be HOST or HOST:PORT')
  return { host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) }
}
