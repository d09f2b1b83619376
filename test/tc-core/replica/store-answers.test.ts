// Tells a store that takes no writes from one that does not answer.
import test from 'ava'
import { StoreAnswers } from '../../../tc-core/replica/common/store-answers.ts'

const FULL = { kind: 'full', message: 'the disk is full' } as const

function failing(isReadable: boolean): StoreAnswers {
  const answers = new StoreAnswers()
  for (let now = 1_000; now <= 4_000; now += 100) {
    answers.called(now, true)
    answers.failed(now, FULL)
    answers.appendEnded(now, FULL)
    answers.called(now)
    if (isReadable) answers.answered(now)
  }
  return answers
}

test('appends that fail beside working reads are a trouble, until one succeeds or all are given up', (t) => {
  t.is(failing(false).writeTrouble(4_000), null)
  const answers = failing(true)
  t.deepEqual(answers.writeTrouble(4_000), { kind: 'full', message: 'it takes no writes: the disk is full' })
  t.is(answers.writeTrouble(6_000), null)
  answers.called(4_100, true)
  answers.appendEnded(4_100, null)
  t.is(answers.writeTrouble(4_100), null)
})
