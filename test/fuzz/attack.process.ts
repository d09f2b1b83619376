// A live coordinator under damaged frames; `npm run fuzz` does the same with a million, and measures.
import test from 'ava'
import { IS_MEASURING } from '../support/measuring.ts'
import { attack, type Progress } from './attack.ts'

const GROWTH = 1.5
const enough = ({ answers, attacked }: Progress) => answers > 500 && attacked > 10

test('damaged frames: a client beside them sees no failure, all that comes back are frames, and memory returns', async (t) => {
  const report = await attack(t, {
    frames: 20_000,
    enough,
    maxFrames: 100_000,
    rate: 4_000,
    seed: 1,
    alone: 500,
    growth: IS_MEASURING ? GROWTH : Number.POSITIVE_INFINITY
  })
  t.log(report)
  t.deepEqual(report.failures, [])
  t.is(report.unreadable, 0)
  t.is(report.faults, 0)
  t.true(report.answers > 500 && report.closed > 10, 'the frames did something')
  t.true(report.grpc.answers > 50, 'so did those of gRPC')
  t.true(report.transactions.attacked > 10, 'the client did something')
  if (IS_MEASURING)
    t.true(report.memory.end <= report.memory.early * GROWTH, `${report.memory.early} bytes, then ${report.memory.end}`)
})
