// A program that the last release got right must not be refused now, unless the change is intended.
import type { TestContext } from '../../../support/context.ts'
import type { DatabaseServer } from '../../../support/databases.ts'
import { isBroken, releasedAddClient } from '../released.ts'
import { createJudge, type Judge, type Verdict } from './judge.ts'
import type { Program } from './program.ts'

/** The errors of the intended changes. */
const LISTED: readonly RegExp[] = []

const isRefused = ({ end, text }: Verdict) => end === 'refused' && !LISTED.some((one) => one.test(text))

/** Returns a function that reports a refused program if it worked in the release. */
export function createMemory(t: TestContext, server: DatabaseServer, current: Judge) {
  let released: Judge | undefined
  return async (program: Program, verdict: Verdict): Promise<string[]> => {
    if (!isRefused(verdict)) return []
    const old = (released ??= createJudge(t, server, await releasedAddClient()))
    const wasRight = () => old(program).then(({ end, faults }) => end === 'same' && faults.length === 0)
    const hasChanged = await isBroken(wasRight, () => current(program).then(isRefused))
    return hasChanged ? [`the last release got it right, but now it fails with ${verdict.text}`] : []
  }
}
