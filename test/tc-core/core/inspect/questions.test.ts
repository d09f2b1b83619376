// Questions of operators that cannot be answered, and why.
import test from 'ava'
import { BadQuestion, readQuestion } from '../../../../tc-core/core/inspect/question.ts'

test('questions that cannot be answered', (t) => {
  const list = { ask: 'transactions', filter: {}, limit: 1 }
  for (const [question, why] of [
    ['{', 'the question is not JSON'],
    ['null', 'the question is not an object'],
    ['[]', 'unknown question: undefined'],
    [{ ask: { toString: 1 } }, 'unknown question: {"toString":1}'],
    [{ ask: 'transaction' }, 'the XID is missing'],
    [{ ask: 'transactions', limit: 1 }, 'the filter is not an object'],
    [{ ...list, limit: -1 }, 'the limit is not a count'],
    [{ ...list, limit: undefined }, 'the limit is not a count'],
    [{ ...list, after: { xid: 'x' } }, '`after` names no transaction'],
    [{ ...list, after: null }, '`after` names no transaction'],
    [{ ...list, filter: { name: 1 } }, 'the filter name has a wrong value'],
    [{ ...list, filter: { from: '1' } }, 'the filter from has a wrong value'],
    [{ ...list, filter: { stage: 'lost' } }, 'the filter stage has a wrong value'],
    [{ ...list, filter: { constructor: 'x' } }, 'unknown filter: constructor'],
    [{ ...list, ask: 'locks', filter: { row: 'x' } }, 'unknown filter: row']
  ] as const) {
    const json = typeof question === 'string' ? question : JSON.stringify(question)
    t.throws(() => readQuestion(json), { instanceOf: BadQuestion, message: why }, json)
  }
})
