// Pasted text: what the search suggests, and that it finds all that 0.11 found.
import test from 'ava'
import { Sieve } from '../../../tc-core/history/sieve.ts'
import { suggestionsFor } from '../../../tc-core/operator/pasted-text.ts'
import { TextSearch } from '../../../tc-core/operator/text-search.ts'
import { random } from '../core/random.ts'

test('suggests the numbers of a phrase, but not what was searched already', (t) => {
  const xid = '10.0.0.1:8091:2612341069705662465'
  for (const [text, ...suggested] of [
    ['order 4711', '4711'],
    ['订单号：４７１１。', '4711'],
    ['Order No.4711 (4711)', '4711'],
    ['"order": "ORD-2027-4711",', 'ORD-2027-4711'],
    ['ORD-4711', '4711'],
    ['2027-01-03 12:30:05 order 42', '42'],
    ['03.01.2027, 1/3/2027, 2027.01.03 or 2027年1月3日: order 42', '42'],
    ['129.99 plus 14.50 minus 10.00 for 4711', '4711', '129.99', '14.50'],
    ['from Jörg.Müller@example.com', 'Jörg.Müller@example.com'],
    ['47\u200b11', '4711'],
    ['1 of 22 for 4711 or 333', '4711', '333', '22'],
    ['Zhang San <zhang@example.com>', 'zhang@example.com'],
    [`xid: ${xid}`, xid],
    [xid],
    ['#4711'],
    ['a@b1'],
    ['ORD-2027-4711'],
    ['sold out']
  ])
    t.deepEqual(suggestionsFor(text!), suggested, text)
})

test('finds an XID whose IPv6 address begins with colons', (t) => {
  const xid = '::1:8091:2612341069705662465'
  const transaction = { xid, name: '', trace: '', cause: null, branches: 0, branchList: [] }
  for (const text of [xid, ` ${xid}`, `"${xid}",`, `(${xid})`])
    t.is(new TextSearch(text).find(transaction)?.match.field, 'xid', text)
})

const LETTER = String.raw`[[\p{L}\p{N}…]--[\p{scx=Han}\p{scx=Hiragana}\p{scx=Katakana}\p{sc=Hangul}\p{sc=Thai}]]`
const UUID = String.raw`[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}`
const COLON = String.raw`(?<=(?<!\d)\d\d?):(?=[0-5]\d(?!\d))|(?<=\.\d{1,3}\.\d{1,3}):(?=\d)|(?<=:\d{2,5}):(?=\d{15})`
const WORD = new RegExp(String.raw`${UUID}|\d{4}-\d\d-\d\d(?!\d)|(?:${LETTER}|(?<=\d)\.(?=\d)|${COLON})+`, 'giv')

/** The matcher of 0.11, for the value of a label. */
function wasFound(pasted: string, prefix: string, value: string): boolean {
  const text = pasted.replace(/^[\s\p{Cf}]+|[\s\p{Cf}]+$/gu, '') || pasted
  const pattern = new RegExp(text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/\s+/g, '\\s+'), 'gi')
  const splitsWord = (at: number) =>
    [...value.matchAll(WORD)].some(({ index, 0: word }) => index < at && at < index + word.length)
  for (let found = pattern.exec(prefix + value); found; found = pattern.exec(prefix + value)) {
    const [start, end] = [found.index, pattern.lastIndex]
    pattern.lastIndex = start + 1
    if (end <= prefix.length || (start > 0 && start < prefix.length)) continue
    if (!splitsWord(start - prefix.length) && !splitsWord(end - prefix.length)) return true
  }
  return false
}

test('finds all that 0.11 found, and the sieve passes all that is found', async (t) => {
  const pieces = ['4711', '2027-01-02', '12', '４７', '𝟒', '✔️', ...'1１aＡÄ订ก้ .．:：=＝#"“(」-–…\\\u200b\u3000']
  const r = random(1)
  const some = (most: number) => Array.from({ length: r.below(most + 1) }, () => r.pick(pieces)).join('')
  const counts = { before: 0, now: 0 }
  for (let i = 0; i < 3_000; i++) {
    const middle = r.pick(pieces) + some(3)
    const value = some(2) + middle + some(2)
    const text = r.pick([middle, `no=${value}`, some(1) + middle + some(1), middle.normalize('NFKC')])
    const transaction = {
      xid: 'x',
      name: '',
      trace: '',
      labels: { no: value },
      cause: null,
      branches: 0,
      branchList: []
    }
    const search = new TextSearch(text)
    const isFound = search.find(transaction) !== null
    const what = JSON.stringify({ text, value })
    if (wasFound(text, 'no=', value)) {
      counts.before++
      if (!isFound) t.fail(`0.11 found ${what}`)
    }
    if (!isFound) continue
    counts.now++
    const chunks = ReadableStream.from([Buffer.from(`${JSON.stringify(transaction)}\n`)])
    if ((await new Sieve(search).lines(chunks).next()).done) t.fail(`the sieve drops ${what}`)
  }
  t.true(counts.before > 1_000 && counts.now > counts.before + 100, JSON.stringify(counts))
})
