// The states of a request in the gateway: an upstream with a defect cannot make a client get two answers.
import test from 'ava'
import type { ClientSession } from '../../../gateway/clients/client-session.ts'
import { Pending, type PendingOwner } from '../../../gateway/clients/pending.ts'
import { OWN_DIALECT } from '../../../tc-core/base/fields.ts'
import { Codec, GlobalStatus, ResultCode } from '../../../tc-core/wire/messages/codes.ts'
import { GlobalCommit } from '../../../tc-core/wire/messages/index.ts'

const COMMITTED = Buffer.of(0, GlobalCommit.code + 1, ResultCode.Success, 0, GlobalStatus.Committed)

/** A commit that an upstream has, and the outcomes that have come of it. */
function sentCommit(): { pending: Pending; outcomes: string[] } {
  const outcomes: string[] = []
  const session = { client: { version: 0 }, answered() {}, answer: () => outcomes.push('answer') }
  const owner: Partial<PendingOwner> = { answered() {}, refused: (_, reason) => outcomes.push(reason) }
  const pending = new Pending(
    session as unknown as ClientSession,
    OWN_DIALECT,
    { version: 1, codec: Codec.Seata, compressor: 0, id: 1 },
    GlobalCommit.code,
    { bytes: Buffer.alloc(0), start: 0, end: 0 },
    null,
    owner as PendingOwner
  )
  pending.move('routing', 'sent')
  return { pending, outcomes }
}

test('a request that is answered takes no further outcome', (t) => {
  const { pending, outcomes } = sentCommit()
  pending.answer(COMMITTED)
  t.throws(() => pending.answer(COMMITTED), { message: /one outcome \(ended\)/ })
  t.throws(() => pending.refuse('lost'), { message: /one outcome \(ended\)/ })
  t.deepEqual(outcomes, ['answer'])
})

test('a parked request takes no late answer, and is not sent while the park has it', (t) => {
  const { pending, outcomes } = sentCommit()
  pending.refuse('lost')
  pending.move('routing', 'parked')
  t.throws(() => pending.answer(COMMITTED), { message: /one outcome \(parked\)/ })
  t.throws(() => pending.move('routing', 'sent'), { message: /only the holder/ })
  t.deepEqual(outcomes, ['lost'])
})
