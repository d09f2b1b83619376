// The mutants that `npm run mutate` tries by default. The first run installs Stryker's instrumenter.
import test from 'ava'
import { type Kind, mutantsOf } from './mutants.ts'

/** Each mutated form of a statement. */
async function formsOf(statement: string, kinds?: Kind[]): Promise<string[]> {
  const content = `// await, includes and ||= in 一个 comment\n${statement}`
  const mutants = await mutantsOf('sample.ts', content, kinds)
  return mutants.map(({ start, end, replacement }) =>
    (content.slice(0, start) + replacement + content.slice(end)).replace(/.*\n/, '')
  )
}

const FORMS: Record<string, string[]> = {
  'use(all.some(isBad))': ['use(all.every(isBad))'],
  'use(all.every(isBad))': ['use(all.some(isBad))'],
  'use(Math.min(a, b))': ['use(Math.max(a, b))'],
  'use(text.startsWith(a))': ['use(text.endsWith(a))'],
  'use((a as string[]).includes(b))': ['use(Object.is((a as string[]).indexOf(b), 0))'],
  'await send(a)': ['void send(a)'],
  'const answer = await send(a)': [],
  'a ||= (b as boolean)': ['a &&= b as boolean', 'a = (b as boolean)'],
  'a ??= b': ['a &&= b', 'a = b'],
  'a += b': ['a -= b', 'a = b'],
  'use(a && b)': ['use(true)', 'use(false)', 'use((a || b))'],
  'use(a + 1)': []
}

test('conditions, methods and assignments are mutated by default', async (t) => {
  for (const [statement, forms] of Object.entries(FORMS)) t.deepEqual(await formsOf(statement), forms, statement)
})

test('kinds can be chosen', async (t) => {
  t.deepEqual(await formsOf('await all.some(a - b)', ['methods']), ['void all.some(a - b)', 'await all.every(a - b)'])
  t.deepEqual(await formsOf('a = all.some(a - b)', ['others']), ['a = all.some(a + b)'])
})
