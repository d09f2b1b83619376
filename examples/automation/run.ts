// A cluster that repairs itself, grows and shrinks, on this machine and in about two minutes. It prints what happens. Ctrl-C stops everything.

import type { ClusterStatus } from '../../tc-core/cluster/admin/cluster-status.ts'
import type { ClusterEvent } from '../../tc-core/cluster/metadata/cluster-state.ts'
import { Load } from './load.ts'
import { Programs, until } from './programs.ts'

/** Small numbers, so that everything happens soon. The defaults suit real clusters. */
const CREATED = ['--fragments', '4', '--replicas', '2', '--max-transactions', '50']
const SETTINGS = ['replaceAfter=5', 'sampleInterval=500', 'growAbove=70', 'closeAfter=5']
/** For each fragment, which has room for 50. */
const OPEN_TRANSACTIONS = 43

const programs = new Programs()
const load = new Load()
const begun = performance.now()
let stopping = false

function say(text: string): void {
  const at = `${((performance.now() - begun) / 1000).toFixed(0)} s`.padStart(6)
  console.log(`${at}  ${text}`)
}

const title = (text: string) => console.log(`\n${text}`)

/** Runs a command and shows it with its output. */
async function operate(...args: readonly string[]): Promise<void> {
  say(`$ fastify-seata ${args.join(' ')}`)
  const output = await programs.operate(...args)
  console.log(output.replace(/^/gm, '        '))
}

/** Resolves when the cluster has done something of this kind, and prints why. */
async function event(kind: string, since: number): Promise<void> {
  const found = await until(`the event ${kind}`, async () => {
    const { items } = await programs.ask<{ items: readonly ClusterEvent[] }>('n3', '/cluster/events')
    return items?.find(({ at, event }) => event === kind && at >= since)
  })
  say(`${found.event} ${found.subject}: ${found.text}`)
}

const status = () => programs.ask<ClusterStatus>('n3', '/cluster')

/** Resolves when every fragment has a leader and no replica is on its way. */
async function settled(): Promise<void> {
  await until('a cluster at rest', async () => {
    const { fragments, moves } = await status()
    return fragments?.every(({ leader }) => leader !== null) && moves.length === 0
  })
}

function report(): void {
  say(
    `${load.done} transactions until now, ${load.failed} failed; the slowest of this step took ${load.takeLongest()} ms`
  )
}

async function show(): Promise<void> {
  await programs.prepare()
  title('Three nodes, each with its own etcd, and two gateways')
  await Promise.all([1, 2, 3].map((number) => programs.node(number, CREATED)))
  await Promise.all(['g1', 'g2'].map((name) => programs.gateway(name)))
  await settled()
  await operate('cluster', 'set', ...SETTINGS)
  await load.start(['g1', 'g2'].map((name) => programs.portOf(name)))
  await until('the first transactions', () => load.done >= 100)
  report()

  title('The machine of n2 loses power')
  let since = Date.now()
  await programs.kill('n2')
  say('n2 and its etcd are gone. Others lead its fragments at once, and get its replicas 5 s later')
  await event('replace', since)
  await settled()
  report()

  title('A fourth node joins')
  await programs.node(4)
  await until('n4 leading fragments', async () => (await status()).fragments?.some(({ leader }) => leader === 'n4'))
  say('n4 has its share of the fragments')
  report()

  // On a busy machine, the cluster may have added a fragment already.
  const open = OPEN_TRANSACTIONS * (await status()).fragments.filter(({ closed }) => !closed).length
  title(`${open} transactions stay open: the fragments are nearly full`)
  since = Date.now()
  const commit = await load.hold(open)
  await event('grow', since)
  await commit()
  say('they are committed, so the new fragment is not needed any more')
  // The cluster closes no fragment while a node is busy, and on a slow machine a few callers are enough for that.
  say('the clients pause until the cluster has closed it')
  load.isPaused = true
  await event('close', since)
  load.isPaused = false
  report()

  title('n1 is taken out of service')
  await operate('drain', 'n1')
  await operate('leave', 'n1')
  await programs.stop('n1')
  await settled()
  report()

  title('The cluster now, and what has changed it')
  await operate('cluster')
  await operate('cluster', 'events')
}

async function stop(code: number): Promise<void> {
  if (stopping) {
    programs.killAll()
    process.exit(1)
  }
  stopping = true
  load.stop()
  title('Everything is stopped, and its data is deleted')
  await programs.end()
  process.exit(code)
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => void stop(0))
try {
  await show()
  await stop(load.failed === 0 ? 0 : 1)
} catch (error) {
  if (!stopping) {
    console.error((error as Error).message)
    await stop(1)
  }
}
