// Runs many seeds in several processes. A process does one run at a time, because a run handles all unhandled rejections of its process.
import { type ChildProcess, fork } from 'node:child_process'
import { availableParallelism } from 'node:os'
import type { Outcome, RunOptions } from './world.ts'

export type Job = Pick<RunOptions, 'seed' | 'without' | 'aim' | 'faults' | 'peers'>

/** Runs jobs until there are none left. `take` gets every outcome, and returns whether to continue. */
export async function runAll(
  jobs: Iterable<Job>,
  take: (outcome: Outcome) => boolean,
  workers = Math.max(1, Math.min(availableParallelism(), 8))
): Promise<void> {
  const left = jobs[Symbol.iterator]()
  let enough = false
  const work = (child: ChildProcess) =>
    new Promise<void>((resolve, reject) => {
      const next = () => {
        const job = enough ? undefined : left.next().value
        if (job) return child.send(job)
        child.removeAllListeners('exit')
        child.kill()
        resolve()
      }
      child.on('message', (outcome: Outcome) => {
        if (!take(outcome)) enough = true
        next()
      })
      child.on('exit', (code) => reject(new Error(`a process of the simulator ended with ${code}`)))
      next()
    })
  const execArgv = ['--import', import.meta.resolve('../support/compile-cache.ts'), ...process.execArgv]
  const start = () => fork(new URL('worker.ts', import.meta.url), { execArgv })
  await Promise.all(Array.from({ length: workers }, () => work(start())))
}

/** Runs all jobs, and returns their outcomes in the order in which they ended. */
export async function outcomesOf(jobs: Iterable<Job>, workers?: number): Promise<Outcome[]> {
  const outcomes: Outcome[] = []
  await runAll(jobs, (outcome) => outcomes.push(outcome) > 0, workers)
  return outcomes
}

export function* seeds(first: number, runs: number, job: Omit<Job, 'seed'> = {}): Generator<Job> {
  for (let seed = first; seed < first + runs; seed++) yield { seed, ...job }
}
