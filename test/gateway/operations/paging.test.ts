// Lists of several fragments: page by page, every transaction comes once, the newest first.
import test from 'ava'
import type { Cursor, FragmentRequest, TransactionSummary } from '../../../tc-core/operator/operator.ts'
import { compareNewest, MAX_ITEMS } from '../../../tc-core/operator/operator-lists.ts'
import { type Asked, FakeFragments, summary } from './fake-fragments.ts'

type Listed = Extract<FragmentRequest, { ask: 'transactions' | 'history' }>

function listOf(count: number, fragment: number): TransactionSummary[] {
  // Many begin in the same millisecond, also in different fragments.
  const all = Array.from({ length: count }, (_, i) => summary(`${(i * 7919) % 1000}/${fragment}`, Math.floor(i / 5)))
  return all.sort(compareNewest)
}

function after(list: readonly TransactionSummary[], cursor: Cursor | undefined): readonly TransactionSummary[] {
  return cursor ? list.filter((one) => compareNewest(cursor, one) < 0) : list
}

async function everything(fake: FakeFragments, limit: number, ended: boolean): Promise<string[]> {
  const all: string[] = []
  for (let next: Cursor | null | undefined; next !== null;) {
    const page = await fake.operations.transactions({}, { limit, ended, ...(next && { after: next }) })
    all.push(...page.items.map(({ xid }) => xid))
    next = page.next
  }
  return all
}

for (const limit of [1, 7, 50, MAX_ITEMS]) {
  test(`live transactions of three fragments, ${limit} at a time`, async (t) => {
    const lists = [listOf(40, 0), listOf(0, 1), listOf(97, 2)]
    const fake = new FakeFragments(3, ({ fragment, request }: Asked) => {
      const { limit, after: cursor } = request as Listed
      const items = after(lists[fragment]!, cursor).slice(0, Math.min(limit, MAX_ITEMS))
      return { items, matches: lists[fragment]!.length }
    })
    const expected = lists.flat().sort(compareNewest)
    t.deepEqual(
      await everything(fake, limit, false),
      expected.map(({ xid }) => xid)
    )
    t.is((await fake.operations.transactions({}, { limit, ended: false })).matches, 137)
  })
}

test('ended transactions, when the fragments stop searching at different places', async (t) => {
  const lists = [listOf(60, 0), listOf(90, 1)]
  const fake = new FakeFragments(2, ({ fragment, request }: Asked) => {
    const { limit, after: cursor } = request as Listed
    const left = after(lists[fragment]!, cursor)
    const items = left.slice(0, Math.min(limit, fragment === 0 ? 3 : 11))
    return { items, more: items.length < left.length }
  })
  const expected = lists.flat().sort(compareNewest)
  t.deepEqual(
    await everything(fake, 20, true),
    expected.map(({ xid }) => xid)
  )
})

test('a list longer than one answer of a fragment goes on', async (t) => {
  const list = listOf(MAX_ITEMS + 5, 0)
  const fake = new FakeFragments(1, ({ request }: Asked) => {
    const { limit, after: cursor } = request as Listed
    return { items: after(list, cursor).slice(0, Math.min(limit, MAX_ITEMS)), matches: list.length }
  })
  t.is((await everything(fake, 1_000, false)).length, MAX_ITEMS + 5)
})

test('a search for ended transactions goes on where it ended without finding any', async (t) => {
  const list = listOf(3, 0)
  const found = [
    { items: [], more: true, next: { begun: 50, xid: '\uffff' } },
    { items: [], more: true, next: { begun: 20, xid: '\uffff' } },
    { items: list, more: false, next: null }
  ]
  const fake: FakeFragments = new FakeFragments(2, ({ fragment }) =>
    fragment === 1 ? { items: [], more: false, next: null } : found[fake.asked.length >> 1]!
  )
  t.deepEqual(
    await everything(fake, 10, true),
    list.map(({ xid }) => xid)
  )
})
