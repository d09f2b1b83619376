// A program that an earlier release got right must not be refused now, unless
// docs/guides/operate/upgrading-from-0x.md lists its case.
import type { TestContext } from '../../../support/context.ts'
import type { DatabaseServer } from '../../../support/databases.ts'
import { clientOf, isBroken, VERSIONS, type Version } from '../released.ts'
import { createJudge, type Judge, type Verdict } from './judge.ts'
import type { Program } from './program.ts'

/** The errors of the listed cases. */
const LISTED: Record<Version, readonly RegExp[]> = {
  '0.6': [
    /may also read earlier writes of the request/,
    /needs the request's session or snapshot/,
    /cannot tell what the statement does/,
    /another connection of the same request, whose settings/,
    /A local setting may affect the statement/,
    /a key may be taken by a local transaction/,
    /a local transaction with a snapshot would see/,
    /take the id or count from the result/,
    /a local rollback would also undo/,
    // 0.6 refused it too, but a program could catch that error.
    /^SEATA_ROLL\w+ < .*the isolation level .* cannot be honored/
  ],
  '0.7': [],
  '0.8': [],
  '0.9': [],
  '0.10': [],
  '0.11': [],
  '1.0-rc': []
}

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
