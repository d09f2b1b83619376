// The cleanup of docs/guides/node/testing.md, after a test that was really killed.
import { join } from 'node:path'
import { blocksOf } from '../../../docs/markdown.ts'
import { NodeProgram } from '../../../support/processes.ts'
import { xaTest } from './harness.ts'

const [, , postgres, mysql] = blocksOf('docs/guides/node/testing.md', 'js')

xaTest("the manual's cleanup frees the rows of a killed test", async (t, { url, dialect, pool, sql, stock }) => {
  const killed = new NodeProgram(t, [join(import.meta.dirname, 'killed-test.ts'), url])
  t.is((await killed.exited).signal, 'SIGKILL', killed.stderr)
  const lock = () => sql('SELECT * FROM stock FOR UPDATE NOWAIT')
  await t.throwsAsync(lock, { message: /lock/ })

  await new Function('pool', `return (async () => {${{ postgres, mysql }[dialect]}})()`)(pool())
  await lock()
  t.deepEqual(await stock(), [10, 10])
})
