// Starts and stops the servers of ours that the bench measures, and the stub that does nothing.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'

export interface Server {
  readonly name: string
  readonly host: string
  readonly port: number
  /** Where `GET /health/detail` tells of storage: of every process that has some. */
  readonly healthPorts: readonly number[]
  /** All processes that serve, stores of their own included; none when they are not known: no CPU, no memory. */
  readonly pids: readonly number[]
  /** The same by what they are, where there are several kinds. */
  readonly roles?: Readonly<Record<string, readonly number[]>>
  /** How long it needs to recover from a pause. */
  readonly resumeSeconds?: number
  stop(): Promise<void>
}

/** A server to measure. */
export interface Side {
  readonly name: string
  readonly what: string
  start(): Promise<Server>
}

/** The line by which a server of ours tells its ports. */
const PORTS = /(?:(?:Seata|links) on \S+:|rpc=)(?<rpc>\d+)(?:, HTTP on \S+:(?<http>\d+))?/
const START_MS = 30_000
const STOP_MS = 10_000
/** Where servers write. */
export const DATA = join(import.meta.dirname, 'data')
const ROOT = join(import.meta.dirname, '../..')

/** Ids of the processes that the bench has started. */
export const started = new Set<number>()
const dirs = new Set<string>()

// However the bench ends, it leaves no process and no data.
process.on('exit', () => {
  for (const pid of started) {
    try {
      process.kill(pid, 'SIGKILL')
    } catch {
      // It has ended before.
    }
  }
  for (const dir of dirs) rmSync(dir, { recursive: true, force: true })
})
// Not `once`: npm passes Ctrl-C on, and that second signal would cut the cleanup short.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => process.exit(130))

export function makeDir(root: string, name: string): string {
  const dir = mkdtempSync(join(root, `${name}-`))
  dirs.add(dir)
  return dir
}

export function removeDir(dir: string): void {
  rmSync(dir, { recursive: true, force: true })
  dirs.delete(dir)
}

export async function stop(child: ChildProcess, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  if (child.exitCode === null && child.signalCode === null) {
    const exit = once(child, 'exit')
    child.kill(signal)
    const timer = setTimeout(() => child.kill('SIGKILL'), STOP_MS)
    await exit
    clearTimeout(timer)
  }
  started.delete(child.pid!)
}

/** Starts a Node program of ours and waits for the line with its ports. */
export async function startNode(
  name: string,
  args: readonly string[],
  dir: string | null,
  more: NodeJS.ProcessEnv = {},
  cwd = ROOT
): Promise<Server> {
  const env = { ...process.env, NODE_ENV: 'production', ...more }
  const child = spawn(process.execPath, args, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] })
  started.add(child.pid!)
  let said = ''
  const ports = await new Promise<RegExpExecArray>((resolve, reject) => {
    const fail = (why: string) => reject(new Error(`${name} ${why}: node ${args.join(' ')}\n${said.slice(-2000)}`))
    const timer = setTimeout(() => fail(`told no ports in ${START_MS / 1000} s`), START_MS)
    const onData = (chunk: Buffer) => {
      said = (said + chunk.toString()).slice(-10_000)
      const match = said
        .split('\n')
        .slice(0, -1)
        .map((line) => PORTS.exec(line))
        .find((found) => found !== null)
      if (!match) return
      clearTimeout(timer)
      resolve(match)
    }
    child.stdout.on('data', onData)
    child.stderr.on('data', onData)
    child.once('exit', (code) => {
      clearTimeout(timer)
      fail(`ended with code ${code}`)
    })
  })
  // From here on it must be able to say what it likes, whether anybody listens or not.
  child.stderr.removeAllListeners('data').resume()
  child.stdout.removeAllListeners('data').resume()
  const { rpc, http } = ports.groups as { rpc: string; http?: string }
  return {
    name,
    host: '127.0.0.1',
    port: Number(rpc),
    healthPorts: http === undefined ? [] : [Number(http)],
    pids: [child.pid!],
    async stop() {
      await stop(child, 'SIGTERM')
      if (dir !== null) removeDir(dir)
    }
  }
}

export interface OursOptions {
  readonly name?: string
  /** Storage as a URL; default its own, in a folder of its own. */
  readonly kv?: string | undefined
  /** Of the product. */
  readonly options?: readonly string[]
  /** Of Node. */
  readonly node?: readonly string[]
  readonly env?: NodeJS.ProcessEnv
  readonly what?: string
  /** The checkout that it runs of; default: this one. */
  readonly cwd?: string
  /** The command's file in that checkout; default: its source. */
  readonly cli?: string
}

export function ours(root: string, o: OursOptions = {}): Side {
  const { name = 'ours', kv, options = [], node = [], env = {}, what = options.join(' '), cwd } = o
  const args = [...node, o.cli ?? 'plugin/cli.ts', 'start', '--port', '0', '--http-port', '0', ...options]
  return {
    name,
    what: `fastify-seata, one process, ${kv === undefined ? 'default store' : `store ${kv}`}${what === '' ? '' : `; ${what}`}`,
    start() {
      const dir = makeDir(root, 'ours')
      return startNode(name, [...args, '--kv', kv ?? `sqlite:${dir}`], dir, env, cwd)
    }
  }
}

/** Starts a gateway in front of nodes or Java servers. */
export function startGateway(upstream: readonly string[], cwd?: string): Promise<Server> {
  const args = ['plugin/cli.ts', 'gateway', ...upstream, '--port', '0', '--http-port', '0']
  return startNode('gateway', args, null, {}, cwd)
}

/** What no durable coordinator can be faster than, over this transport and on this disk. */
export function flushingStub(root: string): Side {
  const name = 'flushing stub'
  return {
    name,
    what: 'a stub in Node.js that does nothing but flush 4 KiB to disk before it answers',
    start() {
      const dir = makeDir(root, 'stub')
      return startNode(name, ['test/bench/stub.ts', '--flush', join(dir, 'file')], dir)
    }
  }
}
