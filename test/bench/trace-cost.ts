// The CPU time that the console's counts and traces add at peak load. That is less than the noise of a usual comparison, so both sides run at the same time, and
// each round has new processes: two equal ones differ by several percent for as long as they live.
import { runRound } from './round.ts'
import { ours, type Server, startGateway, startNode } from './servers.ts'
import { WORKLOADS } from './workloads.ts'

const MAX_PERCENT = 3
const OFF = ['--console-traces=false', '--counted-names=0']
const TIMES = { warmup: 20, seconds: 10 }

const meanOf = (values: readonly number[]) => values.reduce((a, b) => a + b) / values.length

/** CPU time per transaction (µs). */
async function costOf(server: Server, workload: string): Promise<number> {
  const load = { workload, callers: null, connections: null, merge: WORKLOADS[workload]!.mergeRm, rate: null }
  const { errors, errorTexts, serverCpuSeconds, transactions } = await runRound(server, { ...load, ...TIMES })
  if (errors > 0) throw new Error(JSON.stringify(errorTexts))
  return (1e6 * serverCpuSeconds!) / transactions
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
    const costs = await Promise.all(servers.map((server) => costOf(server, workload)))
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
