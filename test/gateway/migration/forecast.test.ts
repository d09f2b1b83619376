// How long a move says that new transactions will wait.
import test from 'ava'
import { forecast } from '../../../gateway/migration/move-plan.ts'

const said = (open: number, oldest: number, wait: number, asking = 0) =>
  [...forecast({ open, oldest, wait, xids: ['x'] }, asking, 10_000)].filter((line) => !line.includes('the oldest'))

test('a transaction that is a second old is not expected to run into its timeout', (t) => {
  t.deepEqual(said(1, 1_200, 58_800), [
    'new transactions will wait for about 1.2 s',
    'if an application has abandoned one of these until its timeout, the move is cancelled after 10 s'
  ])
  t.regex(said(1, 1_200, 3_800)[1]!, /they wait for 3\.8 s$/)
  t.deepEqual(said(1, 200, 200), ['new transactions will wait for about 0.2 s'])
})

test('a rollback that has been stuck for an hour is not expected to end at once', (t) => {
  t.deepEqual(said(1, 3_600_000, 0), ['new transactions may wait so long that the move is cancelled after 10 s'])
})

test('the time for reading long lists counts', (t) => {
  t.deepEqual(said(0, 0, 0, 20), ['no transaction is open, so new ones will hardly wait'])
  t.is(said(0, 0, 0, 3_000).at(-1), 'new transactions will wait for about 3.0 s')
})
