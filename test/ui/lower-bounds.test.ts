// The console marks a number that comes from a list that was cut.
import test from 'ava'
import { load } from './web.ts'

async function inLanguage(name: string, say: () => string): Promise<string> {
  const { language } = await load('state/state.js')
  const before = language.value
  language.value = name
  try {
    return say()
  } finally {
    language.value = before
  }
}

test('the branches that are left are a lower bound only if the list may lack some of them', async (t) => {
  const { outlook } = await load('model/sentences.js')
  const say = (branches: number, ...done: boolean[]) => {
    const branchList = done.map((done) => ({ done }))
    const transaction = { stage: 'committing', nextAttempt: null, missing: [], branches, branchList }
    return inLanguage('en', () => outlook(transaction, 0).join(''))
  }
  t.regex(await say(2, false, false), /: 2 of 2 branches left/)
  t.regex(await say(9, false, true), /: 1 of 9 branches left/)
  t.regex(await say(9, false, false), /: ≥ 2 of 9 branches left/)
})

test('the Chinese title of a problem keeps its lower bound', async (t) => {
  const { wordsOf } = await load('texts/problem-text.js')
  const problem = { code: 'transactions', subjects: ['a', 'b', 'c', 'd'], count: 4, detail: '' }
  const titleOf = (hasMore: boolean) => inLanguage('zh', () => wordsOf({ ...problem, hasMore }).title)
  t.regex(await titleOf(false), /另有 1 个$/)
  t.regex(await titleOf(true), /另有 ≥ 1 个$/)
})
