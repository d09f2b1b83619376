// Mutation testing: runs each injected bug with one seed after the other until the judges find it.

import { BREACHES, MUTATIONS, type Mutation } from './mutations.ts'
import { PEER_BUGS } from './peers/bugs.ts'
import { type Job, runAll, seeds } from './pool.ts'
import type { Outcome } from './world.ts'

/**
 * Returns a run for each bug that was found. The bugs take turns in the same processes, because a new process needs
 * several runs to get fast.
 */
export async function find(
  mutations: readonly Mutation[],
  first: number,
  runs: number,
  { workers, onFound }: { workers?: number | undefined; onFound?: (outcome: Outcome) => void } = {}
): Promise<Map<Mutation, Outcome>> {
  const found = new Map<Mutation, Outcome>()
  function* jobs(): Generator<Job> {
    for (const { seed } of seeds(first, runs))
      for (const aim of mutations) if (!found.has(aim)) yield { seed, aim, without: aim }
  }
  await runAll(
    jobs(),
    (outcome) => {
      const mutation = outcome.aim!
      if (outcome.breach !== null && BREACHES[mutation].test(outcome.breach) && !found.has(mutation)) {
        found.set(mutation, outcome)
        onFound?.(outcome)
      }
      return true
    },
    workers
  )
  return found
}

/** Prints the result for each mutation. Returns whether every bug was found, and the same runs find nothing without the bug. */
export async function findMutations(
  first: number,
  runs: number,
  workers?: number,
  onlyPeers = false
): Promise<boolean> {
  const mutations = Object.keys(onlyPeers ? PEER_BUGS : MUTATIONS) as Mutation[]
  let missed = 0
  const say = (isGood: boolean, text: string) => {
    if (!isGood) missed++
    console.log(`${isGood ? '✔' : '✘'} ${text}`)
  }
  const onFound = ({ aim, seed, breach }: Outcome) => say(true, `${aim}: run ${seed - first + 1} | ${breach}`)
  const found = await find(mutations, first, runs, { workers, onFound })
  for (const mutation of mutations) if (!found.has(mutation)) say(false, `${mutation}: not in ${runs} runs`)
  await runAll(
    [...found].map(([aim, { seed }]) => ({ seed, aim })),
    ({ seed, aim, breach }) => {
      if (breach !== null)
        say(false, `${aim}: seed ${seed} finds something without the bug as well (--aim ${aim}): ${breach}`)
      return true
    },
    workers
  )
  const all = mutations.length
  console.log(`${all - missed} passed, ${missed} failed`)
  return missed === 0
}
