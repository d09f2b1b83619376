// The Java server as a side of the bench, with the store that its mode needs.
import type { ChildProcess } from 'node:child_process'
import { Processes } from '../interop/processes.ts'
import { startSeataDatabase } from './java-server/database.ts'
import { type Installed, installedAt } from './java-server/installed.ts'
import { javaVersion, type PeerOptions, startPeer } from './java-server/peer.ts'
import { describeMachine, type Machine } from './proc.ts'
import { DATA, makeDir, removeDir, type Side, started, startGateway, stop } from './servers.ts'
import { pausable } from './turns.ts'

interface Store {
  readonly port: number
  readonly pid: number
  end(): Promise<void>
}

export const STORES: { readonly [Kind in PeerOptions['mode']]?: (dir: string) => Promise<Store> } = {
  async db(dir) {
    const processes = new Processes(dir)
    const killAll = () => processes.killAll()
    process.once('exit', killAll)
    const { port, pid } = await startSeataDatabase(processes, dir, true)
    return {
      port,
      pid,
      async end() {
        await processes.end()
        process.off('exit', killAll)
      }
    }
  }
}

const MODES = {
  file: 'file mode, which answers before it flushes',
  sync: 'file mode with `flushDiskMode=sync`, which flushes before it answers',
  db: 'db mode, one server with one MariaDB, which flushes every commit',
  raft: 'raft mode, three servers, which flush every write'
}

/** Resolves with the port at which a server reaches its store. */
export type WayToStore = (port: number) => Promise<number>
export const DIRECTLY: WayToStore = async (port) => port

export type Mode = keyof typeof MODES

/** The settings on which the speed of Seata's server depends most. */
export interface Tuning {
  /** Whether it handles the parts of a merged request in parallel. */
  readonly isParallel: boolean
  /** Phase two of AT blocks a thread of Java's common pool for each call, so on two cores it starves by default. */
  readonly hasLargePool: boolean
}

/** The fastest that we know for each mode. */
export const BEST: Readonly<Record<Mode, Tuning>> = {
  file: { isParallel: false, hasLargePool: true },
  sync: { isParallel: false, hasLargePool: true },
  db: { isParallel: true, hasLargePool: true },
  raft: { isParallel: true, hasLargePool: true }
}

function flagsOf(mode: Mode, { isParallel, hasLargePool }: Tuning): string[] {
  const phaseTwo = [
    '-Djava.util.concurrent.ForkJoinPool.common.parallelism=32',
    // In raft mode, each waiting request blocks a thread too, and 256 callers exceed the default of 256 spare ones.
    '-Djava.util.concurrent.ForkJoinPool.common.maximumSpares=2048',
    `-Dserver.recovery.asyncCommittingRetryPeriod=${mode === 'db' ? 250 : 100}`
  ]
  return [`-Dseata.server.enable-parallel-request-handle=${isParallel}`, ...(hasLargePool ? phaseTwo : [])]
}

let installed: Installed | undefined

/** All benchmarks run the server at this folder or class path, instead of 2.0.0. */
export function useSeata(place: string): void {
  installed = installedAt(place)
}

const seataVersion = (): string => installed?.version ?? '2.0.0'

export const describeSetup = (): Machine => ({ ...describeMachine(DATA), java: javaVersion(), seata: seataVersion() })

/** @param cwd the checkout that the gateway runs from; default: this one */
export function behindGateway(java: Side, mode: 'file' | 'db', cwd?: string): Side {
  return {
    name: `gateway-${mode}`,
    what: `a gateway of fastify-seata in front of ${java.what}`,
    async start() {
      const server = await java.start()
      const gateway = await startGateway(['--upstream', `java:${mode}://${server.host}:${server.port}`], cwd)
      const roles = { gateway: gateway.pids, server: server.pids }
      return { ...gateway, pids: Object.values(roles).flat(), roles, stop: () => gateway.stop().then(server.stop) }
    }
  }
}

export function seata(root: string, kind: Mode, way = DIRECTLY, tuning = BEST[kind]): Side {
  const name = `seata-${kind}`
  const [mode, flush] = kind === 'sync' ? (['file', 'sync'] as const) : ([kind, 'async'] as const)
  const jvm = flagsOf(kind, tuning)
  const batches = tuning.isParallel ? 'in parallel' : 'in turn'
  const pool = tuning.hasLargePool ? 'large' : 'default'
  const options = { installed, mode, logLevel: 'WARN', heap: '2048m', flush, jvm } as const
  return {
    name,
    what: `Seata ${seataVersion()}, ${MODES[kind]}; it has the ${pool} pool, and handles a batch ${batches}`,
    async start() {
      const dir = makeDir(root, 'peer')
      const store = await STORES[mode]?.(dir)
      if (store) started.add(store.pid)
      const servers: ChildProcess[] = []
      const onSpawn = (child: ChildProcess) => {
        started.add(child.pid!)
        servers.push(child)
        if (mode !== 'raft') pausable.add(child.pid!)
        child.once('exit', () => pausable.delete(child.pid!))
      }
      const { host, port } = await startPeer({ ...options, dir }, onSpawn, store && (await way(store.port)))
      const pids = servers.map(({ pid }) => pid!)
      return {
        name,
        host,
        port,
        healthPorts: [],
        pids: store ? [...pids, store.pid] : pids,
        ...(store && { roles: { server: pids, store: [store.pid] } }),
        async stop() {
          for (const child of servers) await stop(child, 'SIGKILL')
          await store?.end()
          if (store) started.delete(store.pid)
          removeDir(dir)
        }
      }
    }
  }
}
