// The stores on which the example can run.
import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { Program, Programs } from './programs.ts'

export interface Store {
  readonly url: string
  /** Null while there is none. A store of the user lacks this, because the example must not kill it. */
  leader?(): Promise<Program | null>
}

export interface Member {
  readonly client: number
  readonly peer: number
}

const at = (port: number) => `127.0.0.1:${port}`

const hasEtcd = () => spawnSync('etcd', ['--version']).status === 0
const hasGo = () => Number(/go1\.(\d+)/.exec(String(spawnSync('go', ['version']).stdout))?.[1]) >= 27

/** Throws an error that says what to install. */
export function starterOf(kind: string): typeof startEtcd {
  if (kind === 'raft' && hasGo()) return startRaft
  const go = kind === 'raft' ? 'Go 1.27 or later (https://go.dev/dl), or ' : ''
  if (!hasEtcd())
    throw new Error(`The cluster needs a store. Install ${go}etcd (apt install etcd-server, or brew install etcd).`)
  if (kind === 'raft') console.log('Go 1.27 or later is not installed, so the store is etcd instead of raftkv')
  return startEtcd
}

async function startEtcd(programs: Programs, members: readonly Member[]): Promise<Store> {
  const started = members.map(({ client, peer }, i) => {
    const name = `etcd${i + 1}`
    const flags = {
      name,
      'data-dir': join(programs.folder, name),
      'listen-client-urls': `http://${at(client)}`,
      'advertise-client-urls': `http://${at(client)}`,
      'listen-peer-urls': `http://${at(peer)}`,
      'initial-advertise-peer-urls': `http://${at(peer)}`,
      'initial-cluster': members.map((member, k) => `etcd${k + 1}=http://${at(member.peer)}`).join(','),
      // Without these settings the database fills up: see docs/reference/stores.md.
      'auto-compaction-mode': 'periodic',
      'auto-compaction-retention': '5m',
      'quota-backend-bytes': 8 * 1024 ** 3,
      logger: 'zap',
      'log-level': 'warn'
    }
    return programs.start(
      name,
      'etcd',
      Object.entries(flags).map(([key, value]) => `--${key}=${value}`),
      // Writes wait for each batch. As a flag, this would stop an etcd that no longer knows the name.
      { ETCD_EXPERIMENTAL_COMPACTION_BATCH_LIMIT: '250' }
    )
  })
  const leads = async (address: string) =>
    /^etcd_server_is_leader 1/m.test(await (await fetch(`http://${address}/metrics`)).text())
  return elected(programs, started, members, (hosts) => `etcd://${hosts}`, leads)
}

/** Builds and starts raftkv, which speaks the Redis protocol and replicates with hashicorp/raft. */
async function startRaft(programs: Programs, members: readonly Member[]): Promise<Store> {
  console.log('building raftkv, a Redis-compatible Raft store that is for trials only')
  const raftkv = join(programs.folder, process.platform === 'win32' ? 'raftkv.exe' : 'raftkv')
  try {
    execFileSync('go', ['build', '-o', raftkv, '.'], { cwd: join(import.meta.dirname, '../raftkv') })
  } catch (error) {
    throw new Error(`The build has failed; --kv etcd needs none. ${(error as Error).message}`)
  }
  const all = members.map(({ client, peer }) => `${client}:${peer}`).join(',')
  const started = members.map(({ client }, i) => {
    const flags = ['-dir', join(programs.folder, `raft${i + 1}`), '-id', String(i), '-members', all]
    // The Redis protocol has no names for members, so the console shows their addresses.
    return programs.start(at(client), raftkv, flags)
  })
  return elected(programs, started, members, (hosts) => `redis://${hosts}?reads=linearizable`, answersReads)
}

/** Only the leader does. The others send an error, which begins with a minus sign. */
async function answersReads(address: string): Promise<boolean> {
  const [host, port] = address.split(':')
  const socket = connect(Number(port), host)
  socket.write('GET anything\r\n')
  const [reply] = await once(socket, 'data', { signal: AbortSignal.timeout(10_000) }).finally(() => socket.destroy())
  return !String(reply).startsWith('-')
}

/** Resolves when the members have a leader. */
async function elected(
  programs: Programs,
  started: readonly Program[],
  members: readonly Member[],
  urlOf: (hosts: string) => string,
  leads: (address: string) => Promise<boolean>
): Promise<Store> {
  const addresses = members.map(({ client }) => at(client))
  const leader = async () => {
    const answers = await Promise.all(addresses.map((address) => leads(address).catch(() => false)))
    return started[answers.indexOf(true)] ?? null
  }
  await programs.until('a leader of the store', leader)
  for (const [i, { name, pid }] of started.entries()) console.log(`${name}  pid ${pid}  store on ${addresses[i]}`)
  return { url: urlOf(addresses.join(',')), leader }
}
