// A node is stopped gracefully while an RM takes longer to confirm a commit than requests wait for a leader. The client must still get the outcome.
import test from 'ava'
import { BranchStatus, BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { firstOrAll } from '../support/runs.ts'
import { random } from '../tc-core/core/random.ts'
import { Connection, type Message } from './client.ts'
import { Machine } from './machine.ts'
import { Steady } from './steady.ts'

/** The next leader calls the RM again, and simulated clients wait for 12 s. */
const CONFIRMS_MS = 6_000

/** A client with a slow RM. `calls` has the times of the phase-two calls. */
function slowClient(steady: Steady, seed: number) {
  const { network } = steady.cluster
  const machine = new Machine('slow', '10.0.3.90', network, random(seed))
  const calls: number[] = []
  const connection = new Connection(machine, {
    applicationId: 'slow',
    resources: ['slow'],
    gateways: steady.cluster.addresses,
    called: (_message, answer) => {
      calls.push(steady.time.now)
      machine.timer(CONFIRMS_MS, () => answer(BranchStatus.PhaseTwo_Committed))
    },
    unanswered: () => {}
  })
  const ask = async (message: Message): Promise<Message | null> => {
    let answered: Message | null | undefined
    connection.request(message, (answer) => {
      answered = answer
    })
    for (const late = steady.time.now + 20_000; answered === undefined && steady.time.now < late;)
      await steady.advance(10)
    return answered ?? null
  }
  return { calls, ask }
}

for (const at of [1_000, 5_500]) {
  test(`a node is stopped ${at / 1_000} s after a commit that the RM confirms after ${CONFIRMS_MS / 1_000} s: the client gets the outcome`, async (t) => {
    for (const seed of firstOrAll([1, 2])) {
      const steady = new Steady(seed, 3)
      await steady.settled()
      const { ask, calls } = slowClient(steady, seed)
      const { xid } = (await ask({ type: 1, timeout: 60_000, transactionName: 'slow' }))!
      const branch = { branchType: BranchType.TCC, resourceId: 'slow', lockKey: '', applicationData: '' }
      t.is((await ask({ type: 11, xid, ...branch }))?.resultCode, 1)
      const leader = steady.cluster.nodes.find(({ name }) => name === steady.leaders[fragmentOf(xid)])!
      const began = steady.time.now
      steady.time.after(at, () =>
        leader.machine.enter(() => void leader.process!.stop(5_000).then(() => leader.kill(false)))
      )
      const committed = await ask({ type: 7, xid, extraData: '' })
      const ms = steady.time.now - began
      t.log(
        `seed ${seed}: ${committed?.globalStatus} ${committed?.msg} after ${ms.toFixed(0)} ms, ${calls.length} calls`
      )
      t.is(committed?.globalStatus, GlobalStatus.Committed)
    }
  })
}
