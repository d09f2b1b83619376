// The test with several services in docs/guides/node/testing.md passes as it is printed, and lets its process end.
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { temporaryDirectory } from '../support/directory.ts'
import { NodeProgram } from '../support/processes.ts'
import { blocksOf, ROOT } from './markdown.ts'

test('several services share one coordinator', async (t) => {
  const cwd = temporaryDirectory(t)
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'))
  writeFileSync(join(cwd, 'a.test.mjs'), blocksOf('docs/guides/node/testing.md', 'js')[1]!)
  const program = new NodeProgram(t, ['--import', join(ROOT, 'examples/from-source.ts'), 'a.test.mjs'], {}, cwd)
  t.is((await program.exited).code, 0, program.stdout + program.stderr)
  t.regex(program.stdout, /pass 1/)
})
