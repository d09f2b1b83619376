// The data set of a SQL store is a dump by the database's own tool, so it also has the release's table definition.
import { execFileSync } from 'node:child_process'
import { findTool } from '../interop/processes.ts'
import type { TestContext } from '../support/context.ts'
import { SqlServer } from '../support/sql-server.ts'
import type { DataSet } from './stored.ts'

export const SQL_STORES = { mariadb: 'MariaDB', postgres: 'PostgreSQL' } as const
export type SqlStore = keyof typeof SQL_STORES

const FILE = 'dump.sql'

function run(tool: string, args: readonly string[], input?: Buffer): Buffer {
  return execFileSync(findTool(tool), args, { input, maxBuffer: 2 ** 28 })
}

function mariaDbArguments(url: string): string[] {
  const { hostname, port, username, pathname } = new URL(url)
  return ['--no-defaults', `-h${hostname}`, `-P${port}`, `-u${username}`, pathname.slice(1)]
}

/** Resolves with its URL. */
export async function emptyDatabase(t: TestContext, store: SqlStore): Promise<string> {
  return (await SqlServer.start(t, SQL_STORES[store])).createDatabase()
}

export function dumpOf(store: SqlStore, url: string): Map<string, Buffer> {
  const dump =
    store === 'postgres'
      ? run('pg_dump', [url])
      : run('mariadb-dump', [...mariaDbArguments(url), '--hex-blob', '--routines'])
  return new Map([[FILE, dump]])
}

/** Resolves with the URL of a new database that has the dump's contents. */
export async function databaseWith(t: TestContext, store: SqlStore, files: DataSet['values']): Promise<string> {
  const url = await emptyDatabase(t, store)
  if (store === 'postgres') run('psql', ['--no-psqlrc', '--set=ON_ERROR_STOP=1', url], files.get(FILE))
  else run('mariadb', mariaDbArguments(url), files.get(FILE))
  return url
}
