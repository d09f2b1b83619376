// Connects to an application's database, and prints SQL and findings, for the commands that prepare such a database.

import { createRequire } from 'node:module'
import { Option } from 'commander'
import { redacted } from '../../../tc-core/base/secrets.ts'
import { splitUrl } from '../../../tc-core/base/url.ts'
import { requireChannelBinding } from '../../../tc-core/storage/sql/channel-binding.ts'
import { channelBindingOf, protectionsIn } from '../../../tc-core/storage/sql/url.ts'
import type { Findings } from '../../client/at/migration.ts'
import type { DatabasePool } from '../../client/databases/database.ts'
import { invalid } from '../../system/invalid.ts'
import { jdbcOptions, lacksTls } from './jdbc.ts'
import { plain, type Terminal } from './terminal.ts'

const FORMATS = ['shell', 'driver', 'drizzle'] as const
export type Format = (typeof FORMATS)[number]

const ERROR_1419 = `-- Error 1419 means that the server has a binary log, and lets only its administrator create triggers.
-- Then set log_bin_trust_function_creators = 1; a hosted database has it among its parameters.`

const CONNECT_TIMEOUT_MS = 10_000

/** The parameters that protect a connection, and work in a URL that the driver reads. It would ignore all others. */
const DRIVER_PROTECTIONS = {
  pg: ['ssl', 'sslmode', 'sslcert', 'sslkey', 'sslrootcert', 'sslnegotiation', 'channel_binding'],
  mysql2: ['ssl', 'allowPublicKeyRetrieval', 'serverPublicKey']
}

export function formatOption(): Option {
  return new Option(
    '--format <format>',
    'the format of the SQL: "shell" for the psql or mysql client (the default), "driver" for a migration tool, or "drizzle" for drizzle-kit'
  ).choices(FORMATS)
}

export function scriptOf(url: string, statements: readonly string[], format: Format = 'shell'): string {
  if (format === 'shell' && !isPostgres(url)) return [ERROR_1419, ...statements.map(forMysqlClient)].join('\n\n')
  return statements.map((sql) => `${sql};`).join(format === 'drizzle' ? '\n--> statement-breakpoint\n' : '\n\n')
}

export function printFindings(terminal: Terminal, { tables, warnings }: Omit<Findings, 'withTriggers'>): void {
  for (const { name, problem } of tables)
    terminal.print(plain(problem ? `NOT READY  ${name}: ${problem}` : `ready      ${name}`))
  for (const warning of warnings) terminal.print(plain(`WARNING    ${warning}`))
  const ready = tables.filter(({ problem }) => !problem).length
  terminal.print(`${ready} of ${tables.length} tables are ready`)
}

export const isPostgres = (url: string) => /^(jdbc:)?postgres(ql)?:\/\//.test(url)

export async function withPool<T>(url: string, work: (pool: Pool) => Promise<T>): Promise<T> {
  if (!isPostgres(url) && !/^(jdbc:)?(mysql|mariadb):\/\//.test(url))
    throw invalid('the URL must begin with postgres:// or mysql://, or be a JDBC URL of these databases')
  let pool: Pool | undefined
  const passwords = [URL.parse(url)?.password ?? '']
  const open = (options: object) =>
    isPostgres(url)
      ? new (load('pg').Pool)({ ...options, ...bindingIn(url), connectionTimeoutMillis: CONNECT_TIMEOUT_MS })
      : load('mysql2/promise').createPool({ ...options, connectTimeout: CONNECT_TIMEOUT_MS })
  try {
    const [jdbc, withoutTls] = suitsDriver(url) ? [] : jdbcOptions(url, isPostgres(url))
    if (jdbc) passwords.push(jdbc.password)
    pool = open(jdbc ?? (isPostgres(url) ? { connectionString: forDriver(url) } : { uri: forDriver(url) }))
    try {
      if (withoutTls) await pool.query('SELECT 1')
    } catch (error) {
      if (!lacksTls(error as Error)) throw error
      await pool.end()
      pool = open(withoutTls!)
    }
    return await work(pool)
  } catch (error) {
    const { message, code, errno } = error as NodeJS.ErrnoException
    const remedy = errno === 1419 ? `\n${ERROR_1419.replaceAll('-- ', '')}` : ''
    throw invalid(redacted((message || String(code)) + remedy, passwords))
  } finally {
    await pool?.end()
  }
}

/** If not, the URL is read like that of a store, where each parameter that protects a connection works or is refused. */
function suitsDriver(url: string): boolean {
  if (url.startsWith('jdbc:')) return false
  const known = DRIVER_PROTECTIONS[isPostgres(url) ? 'pg' : 'mysql2']
  return protectionsIn(/\?(.*)/s.exec(forDriver(url))?.[1]).every((name) => known.includes(name))
}

/** The options of a pool for `channel_binding=require`, which the driver ignores. */
function bindingIn(url: string): object {
  const written = /[?&]channel_?binding=([^&]*)/i.exec(url)?.[1] ?? process.env.PGCHANNELBINDING
  if (channelBindingOf(written) !== 'require') return {}
  class Client extends load('pg').Client {
    constructor(options: object) {
      super(options)
      requireChannelBinding(this)
    }
  }
  return { Client, enableChannelBinding: true }
}

/**
 * Percent-encodes a password that is valid in a store's URL, but that the drivers would refuse or mistake for the host.
 */
function forDriver(url: string): string {
  const parts = splitUrl(url, { prefersPassword: true })
  if (typeof parts === 'string') {
    if (URL.canParse(url)) return url
    throw new Error(`the URL is invalid: ${parts}`)
  }
  const { scheme, login, hosts, path, query } = parts
  if (!path || !login?.password || !/[#%/?]/.test(login.password)) return url
  const encoded = [login.user, login.password].map(encodeURIComponent).join(':')
  return `${scheme}://${encoded}@${hosts}/${path}${query && `?${query}`}`
}

/** Wraps a statement for MySQL's command-line client, which would otherwise end a trigger at its first semicolon. */
function forMysqlClient(sql: string): string {
  return sql.includes(';') ? `DELIMITER //\n${sql} //\nDELIMITER ;` : `${sql};`
}

type Pool = DatabasePool & { query(sql: string): Promise<unknown>; end(): Promise<void> }

interface Driver {
  Pool: new (options: object) => Pool
  Client: new (options: object) => Parameters<typeof requireChannelBinding>[0]
  createPool(options: object): Pool
}

/**
 * Loads a driver, preferably from the working folder. The drivers are optional, and this command may be installed
 * elsewhere than the application.
 */
function load(name: string): Driver {
  const require = createRequire(import.meta.url)
  try {
    return require(require.resolve(name, { paths: [process.cwd(), import.meta.dirname] }))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error
    throw new Error(`the driver is not installed in this folder: npm install ${name.split('/')[0]}`)
  }
}
