// What lives may take so much and no more: a field or an array too many shows here.
import { measurement } from '../support/measuring.ts'
import { measureBytes, measureReplicas } from './bytes.ts'

measurement('a live transaction, its branches and its rows take no more bytes than they need', (t) => {
  // The measurement varies by 12 bytes from run to run.
  const { transaction, tccBranch, atBranch, row } = measureBytes(20_000)
  t.true(transaction < 415)
  t.true(tccBranch < 460)
  t.true(atBranch < 580)
  t.true(row < 145)
})

measurement(
  'a replica needs no more memory for them than the process in which they came in, or it could not start again',
  (t) => {
    const { running, restored, replayed } = measureReplicas(20_000)
    t.true(restored <= running, `${restored} from a snapshot, ${running} before`)
    t.true(replayed <= running, `${replayed} from the log, ${running} before`)
  }
)
