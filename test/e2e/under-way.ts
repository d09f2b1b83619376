// A transaction whose commit is under way: its RM has been called and has not answered.

import { BranchStatus, BranchType } from '../../tc-core/wire/messages/codes.ts'
import { connect } from '../support/app.ts'
import { eventually } from '../support/eventually.ts'

export interface UnderWay {
  /** The answer to the TM. */
  readonly committed: ReturnType<Awaited<ReturnType<typeof connect>>['commit']>
  /** Lets the RM answer. */
  answer(): void
}

/** TM and RM have a connection each. */
export async function commitUnderWay(t: Parameters<typeof connect>[0], port: number): Promise<UnderWay> {
  const tm = await connect(t, { port })
  const rm = await connect(t, { port })
  await tm.registerTM()
  await rm.registerRM('tcc')
  const { xid } = await tm.begin()
  await rm.register(xid, 'tcc', BranchType.TCC)
  let answer: ((status: number) => void) | undefined
  rm.onBranch = () => new Promise((resolve) => (answer = resolve))
  const committed = tm.commit(xid)
  await eventually(() => answer !== undefined)
  return { committed, answer: () => answer!(BranchStatus.PhaseTwo_Committed) }
}
