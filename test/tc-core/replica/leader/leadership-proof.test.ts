// When a leader may believe that it still leads. The titles name the safety rules of docs/ARCHITECTURE.md.

import test, { type ExecutionContext } from 'ava'
import { LeadershipProof } from '../../../../tc-core/replica/leader/leadership-proof.ts'
import { Appender } from '../../../../tc-core/replication/append.ts'
import { claim } from '../../../../tc-core/replication/claim.ts'
import { catchUp } from '../../../../tc-core/replication/follow.ts'
import { RecordKind } from '../../../../tc-core/replication/record.ts'
import { Abandoned } from '../../../../tc-core/replication/slot.ts'
import { MemoryData } from '../../../../tc-core/storage/memory.ts'
import { turns } from '../../../support/eventually.ts'
import { storeWith } from '../../../support/profile.ts'
import { replica, snapshot } from '../../replication/replicas.ts'

async function leading(t: ExecutionContext) {
  const data = new MemoryData()
  const log = { ...replica(data, 'a'), storage: storeWith({ linearizableReads: true }) }
  await claim(log)
  const appender = new Appender(log, () => {})
  const told: string[] = []
  const deposed = () => told.push('deposed')
  const proof = new LeadershipProof({ log, appender, tracing: null, deposed, failed: (error) => t.fail(String(error)) })
  const takeOver = async () => {
    const successor = replica(data, 'b')
    await catchUp(successor)
    await claim(successor)
    return successor
  }
  const prove = () => proof.prove([], (isProven) => told.push(isProven ? 'proven' : 'unproven'))
  return { proof, prove, told, takeOver, append: () => appender.append(RecordKind.Data, Buffer.from('one')) }
}

test('safety rule 2: a read that an own append overtakes neither proves the lead nor ends it', async (t) => {
  const { prove, told, takeOver, append } = await leading(t)
  await takeOver()
  await Promise.all([prove(), t.throwsAsync(append(), { instanceOf: Abandoned })])
  t.deepEqual(told, ['unproven'])
})

test('safety rule 2: a deposed leader cannot prove its lead, even after its last record is trimmed', async (t) => {
  const { prove, told, takeOver } = await leading(t)
  await prove()
  const successor = await takeOver()
  await prove()
  await snapshot(successor, ['one'])
  await prove()
  t.deepEqual(told, ['proven', 'deposed', 'deposed'])
})

test('safety rule 1: an idle leader keeps checking, and stops once its next index is taken', async (t) => {
  const { proof, told, takeOver } = await leading(t)
  proof.verify()
  await turns(1)
  t.deepEqual(told, [])
  await takeOver()
  proof.verify()
  await turns(1)
  t.deepEqual(told, ['deposed'])
})
