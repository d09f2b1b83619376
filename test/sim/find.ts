// Mutation testing: runs each injected bug with one seed after the other until the judges find it.

import { BREACHES, MUTATIONS, type Mutation } from './mutations.ts'
import { PEER_BUGS } from './peers/bugs.ts'
import { type Job, runAll, seeds } from './pool.ts'
import type { Outcome } from './world.ts'

/** Returns the run that found this bug, or null. If several parallel runs found it, returns the one with the lowest seed. */
export async function find(mutation: Mutation, first: number, runs: number, workers?: number): Promise<Outcome | null> {
  let found: Outcome | null = null
  await runAll(
    seeds(first, runs, { without: mutation }),
    (outcome) => {
      if (
        outcome.breach !== null &&
        BREACHES[mutation].test(outcome.breach) &&
        (found === null || outcome.seed < found.seed)
      )
        found = outcome
      return found === null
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
  const sound: Job[] = []
  const say = (isGood: boolean, text: string) => {
    if (!isGood) missed++
    console.log(`${isGood ? '✔' : '✘'} ${text}`)
  }
  for (const mutation of mutations) {
    const found = await find(mutation, first, runs, workers)
    say(
      found !== null,
      `${mutation}: ${found ? `run ${found.seed - first + 1} | ${found.breach}` : `not in ${runs} runs`}`
    )
    if (found) sound.push({ seed: found.seed, aim: mutation })
  }
  await runAll(
    sound,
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
