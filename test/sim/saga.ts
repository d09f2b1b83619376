// The saga engine in an application. It completes or compensates a saga when the coordinator calls it. Sometimes a user compensates a saga that the
// engine has just completed, before the coordinator has the engine's answer.
import { BranchStatus, BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import type { Random } from '../tc-core/core/random.ts'
import type { Message } from './client.ts'
import type { Judges } from './judges.ts'
import type { Machine } from './machine.ts'

const TRIES = 5

export interface EngineOptions {
  readonly machine: Machine
  readonly random: Random
  readonly judges: Judges
  ask(message: Message): Promise<Message | null>
}

export class Engine {
  readonly #options: EngineOptions

  constructor(options: EngineOptions) {
    this.#options = options
  }

  /** Registers some steps, and then requests a commit or rollback. */
  async run(xid: string): Promise<void> {
    const { random, ask } = this.#options
    const step = { branchType: BranchType.SAGA, resourceId: 'step', lockKey: '' }
    for (let steps = random.below(3); steps > 0; steps--)
      await ask({ type: 11, xid, ...step, applicationData: `step ${steps} of ${xid}` })
    await ask({ type: random.next() < 0.8 ? 7 : 9, xid, extraData: '' })
  }

  called({ type, xid }: Message, answer: (branchStatus: number) => void): void {
    const { machine, random } = this.#options
    if (type !== 3) return void machine.timer(random.below(50), () => answer(BranchStatus.PhaseTwo_Rollbacked))
    const isCompensated = random.next() < 0.3
    if (isCompensated) machine.timer(1 + random.below(20), () => void this.#compensate(xid))
    machine.timer(random.below(isCompensated ? 400 : 20), () => answer(BranchStatus.PhaseTwo_Committed))
  }

  async #compensate(xid: string): Promise<void> {
    const { judges, ask } = this.#options
    for (let tries = 0; tries < TRIES; tries++) {
      const answer = await ask({ type: 17, xid, extraData: '', globalStatus: GlobalStatus.RollbackRetrying })
      if (answer?.resultCode === 1) return judges.compensating(xid)
    }
  }
}
