// Runs the programs that an interop run needs. Their output goes to log files, and they are killed at the end of the run.
import { type ChildProcess, spawn } from 'node:child_process'
import { accessSync, appendFileSync, closeSync, constants, globSync, openSync, readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

/** An error that needs no stack trace. */
export class InteropError extends Error {}

/** Errors of Maven and Go if a registry cannot be reached. Maven looks for its plugins first. */
const UNREACHABLE =
  /No plugin found for prefix|Could not transfer|Unknown host|Connection refused|Connection timed out|no such host|dial tcp|i\/o timeout|TLS handshake/i

export const MAVEN = 'Maven Central (or the mirror in ~/.m2/settings.xml)'

/** Awaits a build that may download dependencies. If the registry cannot be reached, the error names it. */
export async function download(build: Promise<void>, registry: string): Promise<void> {
  try {
    await build
  } catch (error) {
    if (!(error instanceof InteropError) || !UNREACHABLE.test(error.message)) throw error
    throw new InteropError(
      `${registry} cannot be reached from this machine, and what is needed of it was never downloaded`
    )
  }
}

const PACKAGES: Readonly<Record<string, string>> = {
  javac: 'a Java development kit, 25 or later',
  java: 'a Java development kit, 25 or later',
  mvn: 'Apache Maven (Debian: maven)',
  mariadbd: 'MariaDB (Debian: mariadb-server)',
  mariadb: 'the client of MariaDB (Debian: mariadb-client)',
  'mariadb-dump': 'the client of MariaDB (Debian: mariadb-client)',
  'mariadb-install-db': 'MariaDB (Debian: mariadb-server)',
  initdb: 'PostgreSQL (Debian: postgresql)',
  postgres: 'PostgreSQL (Debian: postgresql)',
  pg_basebackup: 'PostgreSQL (Debian: postgresql)',
  pg_dump: 'the client of PostgreSQL (Debian: postgresql-client)',
  psql: 'the client of PostgreSQL (Debian: postgresql-client)',
  pgbouncer: 'PgBouncer (Debian: pgbouncer)',
  python3: 'Python (Debian: python3)',
  nginx: 'nginx (Debian: nginx-light)',
  go: 'Go, 1.27 or later',
  stunnel: 'stunnel (Debian: stunnel4)'
}
const DIRECTORIES = [
  ...(process.env.PATH ?? '').split(delimiter),
  '/usr/sbin',
  '/usr/local/sbin',
  ...globSync('/usr/lib/postgresql/*/bin')
]
const TAIL_LINES = 40
const POLL_MS = 100

/** Returns the path of a program, or throws an error that says what to install. */
export function findTool(name: string): string {
  for (const directory of DIRECTORIES) {
    const path = join(directory, name)
    try {
      accessSync(path, constants.X_OK)
      return path
    } catch {}
  }
  throw new InteropError(`there is no ${name} on this machine; install ${PACKAGES[name]}`)
}

export interface Program {
  readonly command: string
  readonly args: readonly string[]
  readonly cwd?: string
  /** Further environment variables. */
  readonly env?: NodeJS.ProcessEnv | undefined
  /** The account to run it as. Only root can choose one. */
  readonly user?: { readonly uid: number; readonly gid: number } | undefined
  /** Called with each line of standard output. `say` writes to standard input. */
  readonly onLine?: (line: string, say: (text: string) => void) => void
}

export class RunningProgram {
  readonly name: string
  readonly #child: ChildProcess
  readonly #log: string
  /** The exit code, or null if it was killed or could not be started. */
  readonly exit: Promise<number | null>
  exited = false

  constructor(name: string, child: ChildProcess, log: string) {
    this.name = name
    this.#child = child
    this.#log = log
    this.exit = new Promise((resolve) => {
      child.once('error', () => resolve(null))
      child.once('close', resolve)
    })
    void this.exit.then(() => {
      this.exited = true
    })
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  /** Kills the program and all its children. */
  kill(): void {
    if (this.exited || this.#child.pid === undefined) return
    try {
      process.kill(-this.#child.pid, 'SIGKILL')
    } catch {}
  }

  /** Sends the signal, and waits until the program has ended. */
  async end(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    if (!this.exited && this.#child.pid !== undefined) process.kill(this.#child.pid, signal)
    await this.exit
  }

  /** The last lines of its log, for error messages. */
  tail(): string {
    const lines = readFileSync(this.#log, 'utf8').trimEnd().split('\n')
    return lines
      .slice(-TAIL_LINES)
      .map((line) => `  ${this.name}| ${line}`)
      .join('\n')
  }
}

export class Processes {
  readonly #logs: string
  readonly #programs: RunningProgram[] = []

  constructor(logs: string) {
    this.#logs = logs
  }

  start(name: string, program: Program): RunningProgram {
    const path = join(this.#logs, `${name}.log`)
    rmSync(path, { force: true })
    const log = openSync(path, 'a')
    const { command, args, cwd, env, user, onLine } = program
    const child = spawn(command, args, {
      cwd,
      env: { ...process.env, ...env },
      ...user,
      detached: true,
      stdio: [onLine ? 'pipe' : 'ignore', onLine ? 'pipe' : log, log]
    })
    closeSync(log)
    // Writing fails if the program has ended.
    child.stdin?.on('error', () => {})
    if (onLine && child.stdout) {
      createInterface(child.stdout).on('line', (line) => {
        appendFileSync(path, `${line}\n`)
        onLine(line, (text) => void child.stdin?.write(text))
      })
    }
    const running = new RunningProgram(name, child, path)
    this.#programs.push(running)
    return running
  }

  /** Runs a program until it ends. If it fails, the error contains the end of its log. */
  async run(name: string, program: Program, timeoutMs: number): Promise<void> {
    const running = this.start(name, program)
    const timer = setTimeout(() => running.kill(), timeoutMs)
    const code = await running.exit
    clearTimeout(timer)
    if (code !== 0) throw new InteropError(`${name} ended with ${code ?? 'a signal'}\n${running.tail()}`)
  }

  killAll(): void {
    for (const program of this.#programs) program.kill()
  }

  async end(): Promise<void> {
    this.killAll()
    await Promise.all(this.#programs.map((program) => program.exit))
  }
}

/** Waits until the program is ready. If it ends or takes too long, the error contains the end of its log. */
export async function awaitReady<T>(
  program: RunningProgram,
  timeoutMs: number,
  look: () => T | undefined | Promise<T | undefined>
): Promise<T> {
  const deadline = performance.now() + timeoutMs
  for (;;) {
    const found = await look()
    if (found !== undefined) return found
    if (program.exited) throw new InteropError(`${program.name} ended before it was ready\n${program.tail()}`)
    if (performance.now() > deadline) throw new InteropError(`${program.name} did not get ready\n${program.tail()}`)
    await sleep(POLL_MS)
  }
}

export function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1')
    const end = (accepted: boolean) => {
      socket.destroy()
      resolve(accepted)
    }
    socket.once('connect', () => end(true))
    socket.once('error', () => end(false))
  })
}
