// A MariaDB for one run: it has a free port, its data in the run's folder and no password, and accepts only local connections.
import { join } from 'node:path'
import { freePort } from '../support/ports.ts'
import { accepts, awaitReady, findTool, type Processes } from './processes.ts'

export interface Database {
  readonly port: number
  readonly user: string
  readonly password: string
  readonly pid: number
}

const START_MS = 60_000

/** @param durable whether it flushes every commit, as it does by default; tests do not need that */
export async function startMariaDb(processes: Processes, folder: string, durable = false): Promise<Database> {
  const data = join(folder, 'mariadb')
  // A MariaDB that starts deletes the temporary tables in its tmpdir, also those of other servers.
  const common = [`--tmpdir=${folder}`, ...(process.getuid?.() === 0 ? ['--user=root'] : [])]
  const install = ['--no-defaults', `--datadir=${data}`, '--auth-root-authentication-method=normal', '--skip-test-db']
  await processes.run(
    'mariadb-install',
    { command: findTool('mariadb-install-db'), args: [...install, ...common] },
    START_MS
  )

  const port = await freePort()
  const server = processes.start('mariadb', {
    command: findTool('mariadbd'),
    args: [
      '--no-defaults',
      ...common,
      `--datadir=${data}`,
      `--socket=${join(folder, 'mariadb.sock')}`,
      `--pid-file=${join(folder, 'mariadb.pid')}`,
      '--bind-address=127.0.0.1',
      `--port=${port}`,
      '--skip-name-resolve',
      ...(durable ? [] : ['--innodb-flush-log-at-trx-commit=0'])
    ]
  })
  await awaitReady(server, START_MS, async () => ((await accepts(port)) ? true : undefined))
  return { port, user: 'root', password: '', pid: server.pid! }
}
