// `npm run bench -- snapshot`: what callers notice while our cluster takes snapshots of many open transactions.
import { BranchType, MessageType, ResultCode } from '../../tc-core/wire/messages/codes.ts'
import { BranchRegister, GlobalBegin, GlobalBeginResult } from '../../tc-core/wire/messages/index.ts'
import type { Outgoing } from './channel.ts'
import { ourCluster } from './cluster-side.ts'
import { run, warmServer } from './compare.ts'
import { connections } from './connections.ts'
import type { Slice } from './load.ts'
import { formatted, percentile } from './report.ts'
import type { Server } from './servers.ts'
import { tablePart } from './table-part.ts'
import { branchFields } from './workloads.ts'

const OPEN = 100_000
const OPENED_AT_ONCE = 128
const SECONDS = 240
const SLICE_SECONDS = 0.25

interface Fragment {
  readonly fragment: number
  readonly role: string
  readonly index: number
  readonly snapshotIndex: number
  readonly transactions: number
}

/** Each one locks a row of the table that the callers use. */
async function leaveOpen(server: Server): Promise<void> {
  const channel = (await connections(server, 'rm', 1))[0]!
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  let [id, begun, open] = [1, 0, 0]
  const send = (message: Outgoing) => channel.send(message, MessageType.Request, ++id)
  const begin = () => begun++ < OPEN && send({ type: GlobalBegin.code, timeout: 3_600_000, transactionName: 't' })
  channel.onClose = (reason) => reject(new Error(reason))
  channel.onMessage = (message) => {
    const { type, resultCode, msg, xid } = message as Outgoing
    if (resultCode === undefined) return
    if (resultCode === ResultCode.Failed) reject(new Error(String(msg)))
    else if (type === GlobalBeginResult.code)
      send({ type: BranchRegister.code, xid, lockKey: `t:${id}`, ...branchFields(BranchType.AT) })
    else if (++open === OPEN) resolve()
    else begin()
  }
  for (let i = 0; i < OPENED_AT_ONCE; i++) begin()
  await promise
  channel.socket.destroy()
}

async function leadersOf({ host, healthPorts }: Server): Promise<Fragment[]> {
  const read = async (port: number) =>
    ((await (await fetch(`http://${host}:${port}/health/detail`)).json()) as { fragments?: Fragment[] }).fragments ?? []
  return (await Promise.all(healthPorts.slice(1).map(read))).flat().filter(({ role }) => role === 'leader')
}

/**
 * The first and last slice of each snapshot. It began when the log reached the record that it names.
 * @param states at the end of each slice
 */
function snapshotsIn(states: readonly Fragment[][]): { first: number; last: number; transactions: number }[] {
  return states.flatMap((leaders, last) =>
    leaders.flatMap(({ fragment, snapshotIndex, transactions }) => {
      const own = (all: readonly Fragment[] = []) => all.find((one) => one.fragment === fragment)
      const isNew = snapshotIndex > (own(states[last - 1])?.snapshotIndex ?? snapshotIndex)
      if (!isNew || transactions < 0.9 * OPEN) return []
      return { first: states.findIndex((all) => (own(all)?.index ?? 0) >= snapshotIndex), last, transactions }
    })
  )
}

export async function measureSnapshot(args: string[]): Promise<void> {
  const { seconds, maxWarmup, save } = tablePart('snapshot', args, SECONDS)
  const server = await ourCluster('etcd').start()
  // Meanwhile, the gateway learns in which fragment these transactions should begin.
  const warmUps = [await warmServer(server, 'at', maxWarmup)]
  await leaveOpen(server)
  const [slices, asked]: [Slice[], Promise<Fragment[]>[]] = [[], []]
  const add = (slice: Slice) => {
    slices.push(slice)
    asked.push(leadersOf(server))
  }
  const round = await run(server, 'at', null, seconds, 1, { slices: { seconds: SLICE_SECONDS, add } })
  const states = await Promise.all(asked)
  await server.stop()
  const open = states.at(-1)!.reduce((sum, { transactions }) => sum + transactions, 0)
  if (open < OPEN) throw new Error(`only ${open} transactions have stayed open`)

  const snapshots = snapshotsIn(states)
  console.log(`open transactions by fragment: ${states.at(-1)!.map(({ transactions }) => transactions)}`)
  const isDuring = (i: number) => snapshots.some(({ first, last }) => first <= i && i <= last)
  const rows = Object.entries({ 'between snapshots': false, 'while a snapshot is written': true }).map(
    ([name, during]) => {
      const some = slices.filter((_, i) => isDuring(i) === during)
      const all = some.flatMap(({ latencies }) => latencies)
      if (all.length === 0) throw new Error(`no transaction ended ${name}: raise --seconds`)
      const time = some.reduce((sum, { seconds }) => sum + seconds, 0)
      const waits = [0.5, 0.99].map((share) => formatted(percentile(all, share)! / 1000, 1))
      return [name, formatted(time, 0), formatted(all.length / time, 0), ...waits]
    }
  )
  const head = ['when', 'seconds', 'transactions per second', 'p50, ms', 'p99, ms']
  const what = `The figures come from one run of ${seconds} s.`
  const p99s = slices.map(({ latencies }) => percentile(latencies, 0.99))
  save({ title: 'Snapshots', what, head, rows }, [{ round, snapshots, p99s }], warmUps)
}
