// The sentences that the core writes about troubles are known in Chinese.
import test from 'ava'
import { troubleOf } from '../../tc-core/core/inspect/trouble.ts'
import { BranchStatus, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { load } from './web.ts'

const branch = {
  branchId: 1n,
  clientId: 'Xyz:10.0.0.1:5',
  resourceId: 'db',
  branchType: 0,
  status: BranchStatus.PhaseOne_Failed,
  since: 0
}
const LIVE = GlobalStatus.RollbackRetrying

/** The sentence about a session with these fields. */
function say(status: number, note: object | null, more = {}): string {
  const notes = note && { list: [{ at: 9, branchId: 1n, status: 0, text: '', ...note }] }
  const session = { status, beginTime: 0, branches: [], branch: () => branch, notes, applicationId: 'a', ...more }
  return troubleOf(session as never)
}

function sentences(): string[] {
  const answers = Object.entries(BranchStatus).filter(([name]) => /^PhaseTwo_.*Failed/.test(name))
  const given = [GlobalStatus.CommitRetryTimeout, GlobalStatus.RollbackRetryTimeout, GlobalStatus.CommitFailed]
  return [
    say(GlobalStatus.Begin, null, { branches: [branch] }),
    say(GlobalStatus.Begin, { kind: 'refused', row: 't:1', text: 'h:1:2' }),
    say(GlobalStatus.StopRollbackOrRollbackRetry, null),
    say(LIVE, null, { blockedBy: new Set(['db']), branches: [branch] }),
    say(LIVE, null, { blockedBy: new Set(['db']), branches: [{ ...branch, clientId: `${branch.clientId}>` }] }),
    say(LIVE, { kind: 'no-answer', text: 'not-connected' }),
    say(LIVE, { kind: 'no-answer', text: 'no-answer' }),
    ...answers.flatMap(([, status]) => ['', 'Xyz'].map((text) => say(LIVE, { kind: 'answer', status, text }))),
    ...[...given, GlobalStatus.RollbackFailed].map((status) => say(status, null))
  ]
}

test('each trouble has a Chinese sentence', async (t) => {
  const { fromServer } = await load('texts/server-text.js')
  const { language } = await load('state/state.js')
  const all = sentences()
  t.is(all.length, 23)
  for (const text of all) {
    language.value = 'en'
    t.is(fromServer(text), text)
    language.value = 'zh'
    const words = fromServer(text).match(/[A-Za-z]{2,}/g) ?? []
    t.deepEqual(
      words.filter((word: string) => !['RM', 'XA', 'db', 'Xyz'].includes(word)),
      [],
      `${text} → ${fromServer(text)}`
    )
    t.regex(fromServer(text), /[\u4e00-\u9fff]/)
  }
  t.is(fromServer('Something new.'), 'Something new.')
})
