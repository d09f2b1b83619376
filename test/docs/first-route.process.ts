// The README's first transaction: its code is that of the example, and its command prints what it shows.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { NodeProgram } from '../support/processes.ts'

const read = (path: string) => readFileSync(join(import.meta.dirname, '../..', path), 'utf8')
/** Phase two of a commit may come after the response. */
const linesOf = (text: string) =>
  text
    .replace(/transaction \S+/g, 'transaction XID')
    .trim()
    .split(/\s*\n\s*/)
    .sort()

test('the first transaction of the README', async (t) => {
  const [, code, file, shown] = /```ts\n(.*?)```.*?npx node (\S+)\n\n(.*?)\n\n/s.exec(read('README.md'))!
  t.true(read(file!).includes(code!))
  const program = new NodeProgram(t, ['--import', './test/docs/from-source.ts', file!])
  t.is((await program.exited).code, 0, program.stderr)
  t.deepEqual(linesOf(program.stdout), linesOf(shown!))
})
