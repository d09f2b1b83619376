// Checks the prices of the simulation: runs real nodes and a gateway on Redis, and compares the CPU time of each main thread with the price of its events.
import { type ChildProcess, fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { freePort } from '../../support/ports.ts'
import { random } from '../../tc-core/core/random.ts'
import { type Counts, minus, priceOf } from './counts.ts'
import { Load, type Workload } from './load.ts'

type Sample = Counts & { readonly cpu: number }

const CLI = join(import.meta.dirname, '../../../plugin/cli.ts')
const CALLERS = [16, 128, 1024]
/** Cold code takes several times as long. Transactions of each workload before anything is measured, and in each window. */
const WARMUP = 10_000
const WINDOW = 4_000
/** A process that did less shows only its timers (µs). */
const LEAST_CPU = 40_000

export async function checkPrices(workloads: readonly Workload[], sizes: readonly number[]): Promise<boolean> {
  for (const nodes of sizes) {
    const samples = (await measure(workloads, nodes)).filter(({ cpu }) => cpu > LEAST_CPU)
    const ratios = samples.map((sample) => priceOf(sample) / sample.cpu).sort((a, b) => a - b)
    const median = ratios[ratios.length >> 1]!
    const errors = ratios.map((ratio) => Math.abs(ratio / median - 1)).sort((a, b) => a - b)
    const error = (share: number) => `${Math.round(100 * errors[Math.floor(share * errors.length)]!)} %`
    console.log(`${nodes} nodes, ${samples.length} samples: the prices predict ${median.toFixed(2)} of the CPU time`)
    console.log(`  apart from that factor, the median error is ${error(0.5)}, and 9 of 10 are within ${error(0.9)}`)
  }
  return true
}

async function measure(workloads: readonly Workload[], nodes: number): Promise<Sample[]> {
  const dir = mkdtempSync(join(tmpdir(), 'scale-'))
  const port = String(await freePort())
  const redis = spawn(
    'redis-server',
    ['--port', port, '--bind', '127.0.0.1', '--dir', dir, '--appendonly', 'yes', '--appendfsync', 'always'],
    { stdio: 'ignore' }
  )
  const processes: ChildProcess[] = []
  const load = new Load(systemRuntime, random(1), () => {})
  try {
    const kv = `redis://127.0.0.1:${port}?reads=linearizable`
    const node = (_: unknown, n: number) =>
      start(processes, 'node', '--link', '127.0.0.1:0', '--name', `n${n}`, '--kv', kv)
    const links = (await Promise.all(Array.from({ length: nodes }, node))).map((link) => `127.0.0.1:${link}`)
    await load.connect([
      { host: '127.0.0.1', port: await start(processes, 'gateway', '--port', '0', '--nodes', links.join()) }
    ])
    for (const workload of workloads) await run(load, workload, 256, WARMUP * nodes)
    const samples: Sample[] = []
    for (const callers of CALLERS) {
      for (const workload of workloads) {
        const before = await Promise.all(processes.map(sample))
        await run(load, workload, callers, WINDOW)
        samples.push(...(await Promise.all(processes.map(sample))).map((after, n) => minus(after, before[n]!)))
      }
    }
    return samples
  } finally {
    load.close()
    for (const child of [...processes, redis]) child.kill('SIGKILL')
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 })
  }
}

/** Resolves with the port of a node for links, or of a gateway for clients. */
function start(processes: ChildProcess[], ...args: string[]): Promise<number> {
  const common = ['--log-level', 'error', '--host', '127.0.0.1', '--http-port', '0']
  const execArgv = ['--import', import.meta.resolve('./probe.ts')]
  const child = fork(CLI, [...args, ...common], { execArgv, stdio: ['ignore', 'pipe', 'inherit', 'ipc'] })
  processes.push(child)
  return new Promise((resolve, reject) => {
    child.once('exit', (code) => reject(new Error(`${args[0]} ended with ${code}`)))
    child.stdout!.on('data', (text) => {
      const port = /(?:Seata|links) on \S+:(\d+)/.exec(text)?.[1]
      if (port) resolve(Number(port))
    })
  })
}

async function sample(child: ChildProcess): Promise<Sample> {
  child.send('counts')
  return (await once(child, 'message'))[0]
}

async function run(load: Load, workload: Workload, callers: number, transactions: number): Promise<void> {
  const goal = load.progress + transactions
  load.set(workload, callers)
  while (load.progress < goal) await systemRuntime.sleep(20)
  load.set(workload, 0)
  while (load.running > 0) await systemRuntime.sleep(10)
}
