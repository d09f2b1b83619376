// Starts real Java servers for tests: one in file mode, a Raft group of three, or two with one MariaDB.
import type { ExecutionContext } from 'ava'
import { startSeataDatabase } from '../bench/java-server/database.ts'
import { type Peer, type PeerOptions, startPeer } from '../bench/java-server/peer.ts'
import { Processes } from '../interop/processes.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { ServerProcess } from '../support/processes.ts'

export type Mode = Exclude<PeerOptions['mode'], 'redis'>

export interface JavaServers extends Peer {
  /** For the option `upstream`. */
  readonly url: string
}

export async function startJavaServers(t: ExecutionContext, mode: Mode): Promise<JavaServers> {
  const dir = temporaryDirectory(t)
  const store = mode === 'db' ? await startDatabase(t, dir) : undefined
  // Without the optimizing compiler, the servers start sooner.
  const options = {
    dir,
    mode,
    ...(mode === 'db' && { servers: 2 }),
    logLevel: 'WARN',
    heap: '512m',
    flush: 'async',
    pinned: false,
    jvm: ['-XX:TieredStopAtLevel=1']
  } as const
  const peer = await startPeer(options, (child) => t.teardown(() => child.kill('SIGKILL')), store)
  return { ...peer, url: `java:${mode}://${peer.members.map(({ port }) => `${peer.host}:${port}`)}` }
}

async function startDatabase(t: ExecutionContext, dir: string): Promise<number> {
  const processes = new Processes(dir)
  t.teardown(() => processes.end())
  return (await startSeataDatabase(processes, dir)).port
}

/** Starts a gateway in front of the servers, and returns its port. */
export async function startGateway(t: ExecutionContext, url: string): Promise<number> {
  const args = ['gateway', '--upstream', url, '--port', '0', '--http-port', '0', '--log-level', 'warn']
  const { port } = await new ServerProcess(t, args).ready()
  return port
}
