// Starts the processes of the example, restarts those that are killed, and stops them in order.
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const WAIT_MS = 90_000
const STOP_MS = 15_000
const RESTART_MS = 5_000
const POLL_MS = 100

export class Program {
  readonly name: string
  readonly #log: string
  readonly #spawn: (log: number) => ChildProcess
  #child: ChildProcess | null = null

  constructor(name: string, log: string, spawn: (log: number) => ChildProcess) {
    this.name = name
    this.#log = log
    this.#spawn = spawn
    writeFileSync(log, '')
  }

  get pid(): number | undefined {
    return this.#child?.pid
  }

  get output(): string {
    return readFileSync(this.#log, 'utf8')
  }

  start(onEnd: (why: unknown) => void): void {
    const log = openSync(this.#log, 'a')
    this.#child = this.#spawn(log)
    closeSync(log)
    let failure: string | undefined
    this.#child.once('error', ({ message }) => (failure = message))
    this.#child.once('close', (code, signal) => {
      this.#child = null
      onEnd(failure ?? signal ?? code)
    })
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    const child = this.#child
    if (!child) return
    const late = setTimeout(() => child.kill('SIGKILL'), STOP_MS)
    await new Promise((resolve) => child.once('close', resolve).kill(signal))
    clearTimeout(late)
  }
}

export class Programs {
  readonly folder: string
  readonly all: Program[] = []
  /** A program that ends is an error at the start, and is restarted later. */
  phase: 'starting' | 'running' | 'stopping' = 'starting'
  #failure: Error | undefined

  constructor(folder: string) {
    this.folder = folder
  }

  start(name: string, command: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Program {
    if (this.phase === 'stopping') throw new Error('the start was interrupted')
    // In its own process group, so that Ctrl-C reaches only the example, which stops all programs in order.
    const program = new Program(name, join(this.folder, `${name.replace(':', '-')}.log`), (log) =>
      spawn(command, args, { detached: true, stdio: ['ignore', log, log], env: { ...process.env, ...env } })
    )
    const onEnd = (why: unknown) => {
      if (this.phase === 'starting')
        this.#failure ??= new Error(`${name} ended with ${why}\n${program.output.slice(-1_000)}`)
      if (this.phase !== 'running') return
      console.log(`${name} ended with ${why}; it is started again in ${RESTART_MS / 1000} s`)
      setTimeout(() => {
        if (this.phase !== 'running') return
        program.start(onEnd)
        console.log(`${name} is started again, pid ${program.pid}`)
      }, RESTART_MS)
    }
    program.start(onEnd)
    this.all.push(program)
    return program
  }

  /** Resolves with the first result of `look` that counts as true. */
  async until<T>(what: string, look: () => T | Promise<T>): Promise<NonNullable<T>> {
    for (const end = performance.now() + WAIT_MS; performance.now() < end; await sleep(POLL_MS)) {
      if (this.#failure) throw this.#failure
      const found = await look()
      if (found) return found
    }
    throw new Error(`waited ${WAIT_MS / 1000} s for ${what}; --data DIR keeps the logs`)
  }

  /** The last one first: gateways need nodes to finish their requests, and nodes need the store to hand over. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    this.phase = 'stopping'
    for (const program of this.all.toReversed()) await program.stop(signal)
  }
}
