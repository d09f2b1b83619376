// examples/automation works as its README says, and leaves nothing behind, also after Ctrl-C.
import { readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { longTest } from '../support/long-test.ts'
import { NodeProgram } from '../support/processes.ts'

const SCRIPT = join(import.meta.dirname, '../../examples/automation/run.ts')
const folders = () => readdirSync(tmpdir()).filter((name) => name.startsWith('seata-automation-'))

/** Kills what a failed run has left behind: the second signal ends everything at once. */
function start(t: ExecutionContext): NodeProgram {
  const program = new NodeProgram(t, [SCRIPT])
  t.teardown(async () => {
    if (program.child.exitCode !== null) return
    program.child.kill('SIGTERM')
    program.child.kill('SIGTERM')
    await program.exited
  })
  return program
}

longTest(
  'the demonstration shows repair, a new node, growth and a drained node, and no transaction fails',
  async (t) => {
    const before = folders()
    const program = start(t)
    const { code } = await program.exited
    t.is(code, 0, program.stdout + program.stderr)
    for (const step of [
      /replace n2: no sign of life/,
      /n4 has its share of the fragments/,
      /grow fragment 4/,
      /close fragment 4/,
      /n1 has left the cluster/,
      / 0 failed/
    ])
      t.regex(program.stdout, step)
    t.deepEqual(folders(), before)
  }
)

longTest('Ctrl-C stops the demonstration and everything that it has started', async (t) => {
  const before = folders()
  const program = start(t)
  await program.line(/loses power/)
  t.is((await program.kill('SIGINT')).code, 0)
  t.regex(program.stdout, /Everything is stopped/)
  t.deepEqual(folders(), before)
})
