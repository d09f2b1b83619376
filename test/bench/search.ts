// How long the search for one order among a million ended transactions takes, its memory, and what it does to a load.
// node test/bench/search.ts [sqlite] [peers] [--no-load]. Linux only; the peers need MariaDB.
import { spawn } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { traceIdOf } from '../../tc-core/base/trace-context.ts'
import type { TransactionSummary } from '../../tc-core/operator/operator.ts'
import { fillHistory } from '../tc-core/history/fill.ts'
import type { LoadResult } from './load.ts'
import { STORES } from './peer-side.ts'
import { describeMachine, sampleProcesses } from './proc.ts'
import { DATA, makeDir, ours, type Server } from './servers.ts'

const ORDERS = 1_000_000
/** It is among the oldest, and hundreds of other orders contain its digits. */
const WANTED = '4711'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  allowNegative: true,
  options: { load: { type: 'boolean', default: true } }
})

/** Follows the search to its end. */
async function find({ healthPorts }: Server, search: string): Promise<{ xid: string; seconds: string }> {
  const start = performance.now()
  const found: TransactionSummary[] = []
  for (let after: string | null = ''; after !== null;) {
    const query = new URLSearchParams({ search, ...(after && { after }) })
    const page: any = await (await fetch(`http://127.0.0.1:${healthPorts[0]}/api/v1/transactions?${query}`)).json()
    if (page.unavailable?.length !== 0) throw new Error(JSON.stringify(page))
    found.push(...page.items)
    after = page.next
  }
  // The rows of the load have numbers too.
  const orders = found.filter(({ labels }) => labels)
  if (orders.length !== 1 || orders[0]!.labels!.order !== WANTED) throw new Error(`found ${JSON.stringify(orders)}`)
  return { xid: orders[0]!.xid, seconds: ((performance.now() - start) / 1000).toFixed(1) }
}

const peakMb = (pid: number) => Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1024

async function measure(server: Server, pids: readonly number[], text: string): Promise<string> {
  // Resets the peak of the resident memory.
  for (const pid of pids) writeFileSync(`/proc/${pid}/clear_refs`, '5')
  const before = sampleProcesses(pids)!
  const { xid, seconds } = await find(server, text)
  const cpu = (sampleProcesses(pids)!.cpuSeconds - before.cpuSeconds).toFixed(1)
  const mb = pids.reduce((sum, pid) => sum + peakMb(pid), -before.rssMb).toFixed(0)
  console.log(`  ${text}: ${seconds} s, ${cpu} s of CPU, at most ${mb} MB more memory`)
  return xid
}

/** @param searches whether one search follows the other during the measured window */
async function load(server: Server, rate?: number, searches = false): Promise<number> {
  const args = ['--port', `${server.port}`, '--workload', 'at', ...(rate ? ['--rate', `${rate}`] : [])]
  const child = spawn(process.execPath, [join(import.meta.dirname, 'load.ts'), ...args], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  const times: string[] = []
  let last = {} as LoadResult & { event?: string }
  let searching: Promise<void> | undefined
  const keepSearching = async () => {
    try {
      while (last.event === 'begin') times.push((await find(server, WANTED)).seconds)
    } catch (error) {
      // The remaining figures are still of use.
      console.log(`  a search under the load has failed: ${error}`)
      process.exitCode = 1
    }
  }
  for await (const line of createInterface(child.stdout)) {
    last = JSON.parse(line)
    if (searches && last.event === 'begin') searching = keepSearching()
  }
  await searching
  const what = rate
    ? `${rate} begins a second${searches ? `, with searches of ${times.join(', ')} s` : ''}`
    : 'capacity'
  console.log(
    `  ${what}: ${Math.round(last.txPerSecond)} commits a second, p99 ${last.latencyMs.p99} ms, ${last.errors} errors`
  )
  return last.txPerSecond
}

mkdirSync(DATA, { recursive: true })
console.log(JSON.stringify(describeMachine(DATA)))
for (const side of positionals.length > 0 ? positionals : ['sqlite', 'peers']) {
  if (side !== 'sqlite' && side !== 'peers') throw new Error(`${side} is neither sqlite nor peers`)
  const dir = makeDir(DATA, 'search')
  const store = side === 'peers' ? await STORES.db!(dir) : null
  const kv = store ? `mysql://root@127.0.0.1:${store.port}/seata` : `sqlite:${dir}`
  await fillHistory(kv, ORDERS)
  // The default would have no room for all orders if the peers added fragments under the load.
  const { start } = ours(DATA, { kv, options: ['--history-bytes', `${2 ** 30}`] })
  const servers = store ? [await start(), await start()] : [await start()]
  const [server, pids] = [servers.at(-1)!, servers.flatMap(({ pids }) => pids)]
  await sleep(3_000)
  console.log(side)
  const xid = await measure(server, pids, WANTED)
  for (const text of [WANTED, `order=${WANTED}`, traceIdOf(xid)]) await measure(server, pids, text)
  if (values.load) {
    const half = Math.round((await load(server)) / 2)
    for (const searches of [false, true]) await load(server, half, searches)
  }
  await Promise.all(servers.map((one) => one.stop()))
  await store?.end()
}
