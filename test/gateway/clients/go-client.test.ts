// seata-go sends no answer if a confirm fails, so its silence does not mean that it is still at work. On virtual time, in a whole cluster.
import test from 'ava'
import { every } from '../../../tc-core/base/runtime.ts'
import { BranchStatus, BranchType, GlobalStatus, MessageType } from '../../../tc-core/wire/messages/codes.ts'
import { Machine } from '../../sim/machine.ts'
import { Steady } from '../../sim/steady.ts'
import { slowTest } from '../../support/slow-test.ts'
import { random } from '../../tc-core/core/random.ts'
import { type Message, Peer } from '../java/peer.ts'

/** A commit whose RM answers nothing by itself. */
async function unanswered(isGo: boolean) {
  const steady = new Steady(1, 1, { nodes: 1 })
  await steady.settled()
  const machine = new Machine('rm', '10.0.3.90', steady.cluster.network, random(1))
  const client = new Peer(machine.connect(steady.cluster.addresses[0]!))
  every(machine, 5_000, () => client.send(MessageType.Ping, 0))
  const until = async (condition: () => boolean) => {
    for (const late = steady.time.now + 60_000; !condition() && steady.time.now < late;) await steady.advance(50)
  }
  const ask = async (message: Message) => {
    let answer: Message | undefined
    void client.request(message).then((result) => (answer = result))
    await until(() => answer !== undefined)
    return answer!
  }
  const calls: { readonly at: number; readonly id: number; readonly call: Message }[] = []
  client.onRequest = (call, id) => void calls.push({ at: steady.time.now, id, call })
  const identity = { version: '1.5.2', applicationId: 'go', transactionServiceGroup: 'g', extraData: '' }
  client.send(isGo ? MessageType.OneWay : MessageType.Request, 9_999, { type: 101, ...identity })
  await ask({ type: 103, ...identity, resourceIds: 'tcc' })
  const { xid } = await ask({ type: 1, timeout: 60_000, transactionName: 'go' })
  await ask({ type: 11, xid, branchType: BranchType.TCC, resourceId: 'tcc', lockKey: '', applicationData: '' })
  await ask({ type: 7, xid, extraData: '' })
  const status = async () => (await ask({ type: 15, xid, extraData: '' })).globalStatus
  const confirm = async ({ id, call: { branchId } }: (typeof calls)[number]) => {
    client.answer(id, { type: 4, resultCode: 1, xid, branchId, branchStatus: BranchStatus.PhaseTwo_Committed })
    await steady.advance(100)
  }
  return { steady, calls, until, status, confirm }
}

slowTest(
  'seata-go is called again after one timeout, and a late answer counts although nobody waits for it',
  async (t) => {
    const { steady, calls, until, status, confirm } = await unanswered(true)
    await until(() => calls.length === 2)
    const pause = calls[1]!.at - calls[0]!.at
    t.true(pause >= 15_000 && pause <= 17_100, `${pause} ms`)
    // The second call has just been given up, and the third one has not left.
    await until(
      () =>
        steady.time.now > calls[1]!.at + 15_000 &&
        steady.cluster.gateways[0]!.process!.gateway.clients.phaseTwo.size === 0
    )
    t.deepEqual([calls.length, await status()], [2, GlobalStatus.CommitRetrying])
    await confirm(calls[0]!)
    t.deepEqual([calls.length, await status()], [2, GlobalStatus.Committed])
  }
)

test('another client is left time to finish its work', async (t) => {
  const { steady, calls } = await unanswered(false)
  await steady.advance(5_000)
  t.is(calls.length, 1)
})
