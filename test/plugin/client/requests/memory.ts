// A program that the last release got right must not be refused now, unless the change is intended.
import type { TestContext } from '../../../support/context.ts'
import type { DatabaseServer } from '../../../support/databases.ts'
import { clientOf, isBroken, VERSIONS, type Version } from '../released.ts'
import { createJudge, type Judge, type Verdict } from './judge.ts'
import type { Program } from './program.ts'

/** The errors of the intended changes. */
const LISTED: Record<Version, readonly RegExp[]> = { '1.0': [] }

/** Returns a function that finds the releases in which a refused program worked. */
export function createMemory(t: TestContext, server: DatabaseServer, current: Judge) {
  const judges: Partial<Record<Version, Judge>> = {}
  return async (program: Program, verdict: Verdict): Promise<string[]> => {
    const faults: string[] = []
    for (const version of VERSIONS) {
      const isRefused = ({ end, text }: Verdict) => end === 'refused' && !LISTED[version].some((one) => one.test(text))
      if (!isRefused(verdict)) continue
      const old = (judges[version] ??= createJudge(t, server, await clientOf(version)))
      const wasRight = () => old(program).then(({ end, faults }) => end === 'same' && faults.length === 0)
      if (await isBroken(wasRight, () => current(program).then(isRefused)))
        faults.push(`${version} got it right, but now it fails with ${verdict.text}`)
    }
    return faults
  }
}
