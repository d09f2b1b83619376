// Starts the product and other Node.js programs as child processes.
import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { type ClientOptions, SeataClient } from '../client/client.ts'
import { COMPILE_CACHE } from './compile-cache.ts'
import type { TestContext } from './context.ts'

export interface Exit {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

const root = join(import.meta.dirname, '../..')

/** A Node program. It is killed at the end of the test. */
export class NodeProgram {
  readonly child: ChildProcess
  stdout = ''
  stderr = ''
  readonly exited: Promise<Exit>

  constructor(t: TestContext, args: readonly string[], env: NodeJS.ProcessEnv = {}, cwd = root) {
    this.child = spawn(process.execPath, args, {
      cwd,
      env: { NODE_COMPILE_CACHE: COMPILE_CACHE, ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe']
    })
    this.child.stdout!.on('data', (chunk: Buffer) => (this.stdout += chunk))
    this.child.stderr!.on('data', (chunk: Buffer) => (this.stderr += chunk))
    this.exited = new Promise((resolve) => this.child.on('close', (code, signal) => resolve({ code, signal })))
    t.teardown(() => this.child.kill('SIGKILL'))
  }

  /** Resolves with the first match in its output. Rejects if the process ends before. */
  line(pattern: RegExp): Promise<RegExpExecArray> {
    return new Promise((resolve, reject) => {
      const look = () => {
        const found = pattern.exec(this.stdout)
        if (!found) return
        this.child.stdout!.off('data', look)
        resolve(found)
      }
      this.child.stdout!.on('data', look)
      void this.exited.then(({ code }) => reject(new Error(`ended with ${code}: ${this.stderr}`)))
      look()
    })
  }

  async kill(signal: NodeJS.Signals): Promise<Exit> {
    this.child.kill(signal)
    return this.exited
  }
}

export class ServerProcess extends NodeProgram {
  /** Runs `fastify-seata ARGS` with additional environment variables. `checkout` is the folder of the version to run. */
  constructor(t: TestContext, args: readonly string[], env: NodeJS.ProcessEnv = {}, cwd = root, checkout = root) {
    // The command has a cache of its own.
    super(t, [join(checkout, 'plugin/cli.ts'), ...args], { NODE_COMPILE_CACHE: undefined, ...env }, cwd)
  }

  /** Resolves with the ports when the coordinator is ready. Rejects if the process ends before. */
  async ready(): Promise<{ port: number; httpPort: number }> {
    const [, port, httpPort] = await this.line(/Seata on \S+:(\d+), HTTP on \S+:(\d+), store/)
    return { port: Number(port), httpPort: Number(httpPort) }
  }
}

/** Connects a client to a process. It sends heartbeats, so it stays connected however long the test waits for other processes. */
export async function connect(t: TestContext, options: ClientOptions): Promise<SeataClient> {
  const client = await SeataClient.connect(options)
  t.teardown(() => client.close())
  return client.keepAlive()
}
