// Tells a store that takes no writes from one that does not answer.
import test from 'ava'
import { StoreAnswers } from '../../../tc-core/replica/common/store-answers.ts'

function failing(isReadable: boolean): StoreAnswers {
  const answers = new StoreAnswers()
  for (let now = 1_000; now <= 4_000; now += 100) {
    answers.called(now, true)
    answers.failed('the disk is full')
    answers.appendEnded(now, 'the disk is full')
    answers.called(now)
    if (isReadable) answers.answered(now)
  }
  return answers
}

test('appends that fail beside working reads are a trouble, until one succeeds or all are given up', (t) => {
  t.is(failing(false).writeTrouble(4_000), null)
  const answers = failing(true)
  t.is(answers.writeTrouble(4_000), 'it takes no writes: the disk is full')
  t.is(answers.writeTrouble(6_000), null)
  answers.called(4_100, true)
  answers.appendEnded(4_100, '')
  t.is(answers.writeTrouble(4_100), null)
})
