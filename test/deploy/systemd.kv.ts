// The unit for systemd: systemd's own check accepts it, and its command serves and stops in order.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import test from 'ava'
import { temporaryDirectory } from '../support/directory.ts'
import { withPrograms } from '../support/skip.ts'
import { assertCommits } from './transaction.ts'

const root = join(import.meta.dirname, '../..')
const UNIT = join(root, 'examples/systemd/fastify-seata@.service')
const withSystemd = withPrograms(['systemd-analyze'])

withSystemd('systemd finds no mistake in the unit', (t) => {
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', UNIT], { encoding: 'utf8' })
  t.notRegex(stderr, /fastify-seata/)
  t.is(status, 0)
})

test('the command of the unit keeps its data in the working directory, and is not restarted for a wrong option', async (t) => {
  const setting = (name: string) => new RegExp(`^${name}=(.*)`, 'm').exec(readFileSync(UNIT, 'utf8'))![1]!
  t.is(setting('SyslogIdentifier'), 'fastify-seata')
  const cwd = temporaryDirectory(t)
  const script = `#!/bin/sh\nexec '${process.execPath}' '${join(root, 'plugin/cli.ts')}' "$@"`
  writeFileSync(join(cwd, 'fastify-seata'), script, { mode: 0o755 })
  const [program, ...args] = setting('ExecStart').replace('%i', 'start').split(' ')
  const env = { ...process.env, PATH: cwd, SEATA_PORT: '0', SEATA_HTTP_PORT: '0' }
  const wrong = spawnSync(program!, args, { cwd, env: { ...env, SEATA_PORT: 'none' } })
  t.is(wrong.status, Number(setting('RestartPreventExitStatus')))

  const child = spawn(program!, args, { cwd, env, stdio: ['ignore', 'pipe', 'ignore'] })
  t.teardown(() => child.kill('SIGKILL'))
  const [line] = await once(createInterface({ input: child.stdout }), 'line')
  await assertCommits(t, Number(/Seata on \S+:(\d+)/.exec(line)![1]))
  t.true(existsSync(join(cwd, 'data/seata.db')))
  child.kill('SIGTERM')
  t.deepEqual(await once(child, 'exit'), [0, null])
})
