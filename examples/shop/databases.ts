// A PostgreSQL and a MariaDB for one run of the shop: local only, without passwords, with their data in the run's folder.
import { chmodSync, chownSync, globSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from './program.ts'

export interface Database {
  readonly install: Command
  readonly serve: Command
}

const IS_ROOT = process.getuid?.() === 0
const NOBODY = { uid: 65534, gid: 65534 }

/** Debian keeps the servers out of a user's PATH. */
const find = (name: string) => globSync([`/usr/lib/postgresql/*/bin/${name}`, `/usr/sbin/${name}`]).at(-1) ?? name

export function postgres(folder: string, port: number): Database {
  const data = join(folder, 'postgres')
  mkdirSync(data, { mode: 0o700 })
  // PostgreSQL refuses to run as root.
  const user = IS_ROOT ? NOBODY : undefined
  if (user) {
    chmodSync(folder, 0o711)
    chownSync(data, user.uid, user.gid)
  }
  const env = { LC_ALL: 'C' }
  return {
    install: {
      file: find('initdb'),
      args: ['-D', data, '-U', 'shop', '-A', 'trust', '-E', 'UTF8', '--no-sync'],
      env,
      user
    },
    serve: {
      file: find('postgres'),
      args: ['-D', data, '-h', '127.0.0.1', '-p', `${port}`, '-k', ''],
      ready: /ready to accept connections/,
      // Unlike SIGKILL, this also ends its child processes.
      signal: 'SIGQUIT',
      env,
      user
    }
  }
}

export function mariadb(folder: string, port: number): Database {
  const folders = [`--datadir=${join(folder, 'mariadb')}`, `--tmpdir=${folder}`]
  const common = ['--no-defaults', ...folders, ...(IS_ROOT ? ['--user=root'] : [])]
  return {
    install: {
      file: 'mariadb-install-db',
      args: [...common, '--auth-root-authentication-method=normal', '--skip-test-db']
    },
    serve: {
      file: find('mariadbd'),
      args: [...common, '--bind-address=127.0.0.1', `--port=${port}`, `--socket=${join(folder, 'mariadb.sock')}`],
      ready: /ready for connections/
    }
  }
}
