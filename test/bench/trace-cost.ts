// The CPU time that the console's counts and traces add at peak load. That is less than the machine's speed varies
// within a second, so the two sides take very short turns. Running both at once would keep each far below its peak.
// Each round has new processes, because two equal ones differ for as long as they live.
import type { ChildProcess } from 'node:child_process'
import { runRound } from './round.ts'
import { ours, type Server, startGateway, startNode } from './servers.ts'
import { WORKLOADS } from './workloads.ts'

const MAX_PERCENT = 3
const OFF = ['--console-traces=false', '--counted-names=0']
const TIMES = { warmup: 20, seconds: 10 }
/** Below SLOW_MS, so that a pause alone does not make a transaction slow. */
const TURN_MS = 80

const meanOf = (values: readonly number[]) => values.reduce((a, b) => a + b) / values.length

/** CPU time per transaction (µs). */
async function costOf(server: Server, workload: string, onSpawn: (load: ChildProcess) => void): Promise<number> {
  const load = { workload, callers: null, connections: null, merge: WORKLOADS[workload]!.mergeRm, rate: null }
  const { errors, errorTexts, serverCpuSeconds, transactions } = await runRound(server, { ...load, ...TIMES, onSpawn })
  if (errors > 0) throw new Error(JSON.stringify(errorTexts))
  return (1e6 * serverCpuSeconds!) / transactions
}

/** Only the load programs pause. A server's periodic work goes on, and so counts twice. */
async function costsInTurns(servers: readonly Server[], workload: string): Promise<number[]> {
  const loads: ChildProcess[] = []
  const timer = setInterval(() => {
    const [running, paused] = loads.reverse()
    running?.kill('SIGSTOP')
    paused?.kill('SIGCONT')
  }, TURN_MS)
  try {
    return await Promise.all(servers.map((server) => costOf(server, workload, (load) => loads.push(load))))
  } finally {
    clearInterval(timer)
  }
}

/** Returns whether the mean of all rounds is within the limit. */
export async function checkTraceCost(
  folder: string,
  workload: string,
  rounds: number,
  isJava: boolean
): Promise<boolean> {
  // A real server on the same cores is at its limit while the gateway is still mostly idle.
  const java = isJava ? await startNode('stub', ['test/bench/stub.ts'], null) : null
  const start = (options: string[]) =>
    java
      ? startGateway(['--upstream', `java:file://${java.host}:${java.port}`, ...options])
      : ours(folder, { options }).start()
  const percents: number[] = []
  for (let round = 1; round <= rounds; round++) {
    const order = round % 2 === 1 ? [true, false] : [false, true]
    const servers = await Promise.all(order.map((isOn) => start(isOn ? [] : OFF)))
    const costs = await costsInTurns(servers, workload)
    await Promise.all(servers.map((server) => server.stop()))
    const [on, off] = [costs[order.indexOf(true)]!, costs[order.indexOf(false)]!]
    console.log(`  round ${round}: ${on.toFixed(1)} µs with counts and traces, ${off.toFixed(1)} without`)
    percents.push(100 * (on / off - 1))
  }
  await java?.stop()
  const mean = meanOf(percents)
  const error = Math.sqrt(meanOf(percents.map((one) => (one - mean) ** 2)) / (rounds - 1))
  console.log(
    `counts and traces add ${mean.toFixed(1)} % to the CPU time, with a standard error of ${error.toFixed(1)}`
  )
  return mean <= MAX_PERCENT
}
