// A process of the shop. It can be stopped and started again with the same data and port.
import { type ChildProcess, spawn } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'

export interface Command {
  readonly file: string
  readonly args: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** What it prints when it serves. Without this, it has to end with the exit code 0. */
  readonly ready?: RegExp
  /** Ends it at once, like a crash. Default: SIGKILL. */
  readonly signal?: NodeJS.Signals
  readonly user?: { readonly uid: number; readonly gid: number } | undefined
}

const SHOWN_CHARACTERS = 3_000

export class Program {
  readonly #command: Command
  readonly #folder: string
  readonly #name: string
  #child: ChildProcess | undefined
  #closed: Promise<unknown> = Promise.resolve()

  /** Its output goes to `folder/name.log`. */
  constructor(name: string, folder: string, command: Command) {
    this.#name = name
    this.#folder = folder
    this.#command = command
  }

  /** @param changed replaces variables of its environment */
  start(changed: Record<string, string> = {}): Promise<void> {
    const { file, args, env, ready, user } = this.#command
    const child = spawn(file, args, {
      ...user,
      cwd: this.#folder,
      env: { ...process.env, ...env, ...changed },
      stdio: ['ignore', 'pipe', 'pipe']
    })
    this.#child = child
    this.#closed = new Promise((resolve) => child.once('close', resolve))
    return new Promise((resolve, reject) => {
      let output = ''
      const read = (chunk: Buffer) => {
        appendFileSync(`${this.#folder}/${this.#name}.log`, chunk)
        output = output.slice(-SHOWN_CHARACTERS) + chunk
        if (ready?.test(output)) resolve()
      }
      child.stdout.on('data', read)
      child.stderr.on('data', read)
      child.once('error', (error) => reject(new Error(`${file} cannot be started; is it installed? ${error.message}`)))
      child.once('close', (code, signal) => {
        if (code === 0 && !ready) resolve()
        else reject(new Error(`${this.#name} ended with ${signal ?? code}\n${output}`))
      })
    })
  }

  get pid(): number | undefined {
    return this.#child?.pid
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal)
  }

  async kill(): Promise<void> {
    this.signal(this.#command.signal ?? 'SIGKILL')
    await this.#closed
  }
}

/** Lets the system choose a port for each name. The services must know each other's ports before they start. */
export async function choosePorts<Name extends string>(names: readonly Name[]): Promise<Record<Name, number>> {
  const servers = names.map(() => createServer())
  await Promise.all(servers.map((server) => new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))))
  const ports = servers.map((server, i) => [names[i], (server.address() as AddressInfo).port])
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
  return Object.fromEntries(ports)
}
