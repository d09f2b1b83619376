// A MariaDB for one run: it has a free port, its data in the run's folder and no password, and accepts only local connections.
import { SqlServer } from '../support/sql-server.ts'
import type { Processes } from './processes.ts'

export interface Database {
  readonly port: number
  readonly user: string
  readonly password: string
  readonly pid: number
}

/** @param durable whether it flushes every commit, as it does by default; tests do not need that */
export async function startMariaDb(processes: Processes, folder: string, durable = false): Promise<Database> {
  const settings = ['--skip-name-resolve', ...(durable ? [] : ['--innodb-flush-log-at-trx-commit=0'])]
  const { port, pid } = await SqlServer.launch('MariaDB', { settings, run: { processes, folder } })
  return { port, user: 'root', password: '', pid }
}
