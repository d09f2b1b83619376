// Makes the member in a node's folder the only one of its group, when most other members are lost for good.
import { existsSync, readdirSync, statSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { parseAddress } from '../../tc-core/base/address.ts'
import { SeataError } from '../../tc-core/base/errors.ts'
import { Folder, type Notes } from './folder.ts'
import { clientsIn, type Defer, flagIn, isServing, runAlone, tlsIn } from './folder-store.ts'
import { adopt, commandOf, stop } from './process.ts'

export interface Survivor {
  /** The number of the group. The first group is 0. */
  readonly group: number
  readonly folder: Folder
  /** `host:port` of the members that a rescue removes. */
  readonly others: readonly string[]
  readonly writtenAt: Date
}

const CONNECT_MS = 2_000

const refuse = (why: string) => new SeataError('SEATA_RESCUE_REFUSED', [why])

/** The members of a stopped node whose groups have no majority. Rejects with SEATA_RESCUE_REFUSED if there is none. */
export async function findSurvivors(path: string, defer: Defer): Promise<Survivor[]> {
  const further = (existsSync(path) ? readdirSync(path) : []).flatMap((name) => /^group-(\d+)$/.exec(name)?.[1] ?? [])
  const places = [{ group: 0, path }, ...further.map((n) => ({ group: Number(n), path: join(path, `group-${n}`) }))]
  const survivors: Survivor[] = []
  const obstacles: string[] = []
  for (const { group, path } of places) {
    const seen = Folder.look(path)
    if (!seen.hasData || !seen.notes.member) continue
    if (await seen.isInUse()) throw refuse(`the node runs, with the process id ${seen.notes.node!.pid}: stop it first`)
    const folder = await Folder.open(path)
    defer(() => folder.note({ node: undefined }))
    const obstacle = await obstacleOf(folder)
    if (obstacle !== null) obstacles.push(`etcd group ${group} ${obstacle}`)
    else survivors.push({ group, folder, others: clientsIn(folder.notes).slice(1), writtenAt: lastWrite(path) })
  }
  if (survivors.length > 0) return survivors
  throw refuse(obstacles.join('; ') || `${path} has no member of etcd: name the folder of a node that had one`)
}

/**
 * Why the member must not be rescued; null if it may. A rescue beside a living majority would split the store in two.
 */
async function obstacleOf({ notes }: Folder): Promise<string | null> {
  const [clients, tls] = [clientsIn(notes), tlsIn(notes)]
  if (notes.isRescued === true) return 'has been rescued already: start the node'
  const answers = await Promise.all(clients.slice(1).map((client) => isRunning(client, notes)))
  const running = clients.slice(1).filter((_, i) => answers[i])
  if (running.length + 1 > clients.length / 2)
    return `has a majority with this member (${[clients[0], ...running].join(', ')}): start the node`
  if (running.length === 0) return null
  if (await isServing(running, tls)) return 'works without this member: start the node'
  return `still has members at ${running.join(', ')}: stop their nodes too, and rescue only one`
}

/**
 * Whether etcd runs at the member's peer port. The client port does not tell: an etcd that was started without a
 * majority answers no client, and a node without data listens there in its place.
 */
function isRunning(client: string, notes: Notes): Promise<boolean> {
  const portIn = (flag: string) => Number(flagIn(notes, flag)?.split(':').at(-1) ?? 0)
  const { host, port } = parseAddress(client)!
  const socket = connect({ host, port: port + portIn('initial-advertise-peer-urls') - portIn('advertise-client-urls') })
  return new Promise<boolean>((resolve) => {
    socket.on('connect', () => resolve(true)).on('error', () => resolve(false))
    socket.setTimeout(CONNECT_MS, () => resolve(false))
  }).finally(() => socket.destroy())
}

function lastWrite(path: string): Date {
  const wal = join(path, 'member', 'wal')
  const files = readdirSync(wal).filter((name) => name.endsWith('.wal'))
  return new Date(Math.max(...files.map((name) => statSync(join(wal, name)).mtimeMs)))
}

export async function rescue({ folder }: Survivor, defer: Defer): Promise<void> {
  const { path, notes, log } = folder
  // etcd outlives a node that was killed.
  if (notes.etcd && `${await commandOf(notes.etcd.pid)} `.includes(`--data-dir=${path} `))
    await stop(adopt(notes.etcd.pid, log))
  folder.note({ isRescued: 'perhaps' })
  await runAlone(path, ['--force-new-cluster'], defer, flagIn(notes, 'name'))
  folder.note({ isRescued: true })
}
