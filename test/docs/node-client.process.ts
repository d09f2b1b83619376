// Runs the program of docs/reference/client.md as it is printed, with another port. It has to end by itself.
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { CLIENT_OPTIONS } from '../../plugin/client/common/options.ts'
import * as exported from '../../plugin/client/index.ts'
import { startApp } from '../support/app.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { NodeProgram } from '../support/processes.ts'

const ROOT = join(import.meta.dirname, '../..')
const page = readFileSync(join(ROOT, 'docs/reference/client.md'), 'utf8')

test('the client alone', async (t) => {
  const { port } = await startApp(t)
  const folder = temporaryDirectory(t)
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  const file = join(folder, 'program.mts')
  writeFileSync(file, /```ts\n(.*?)```/s.exec(page)![1]!.replace('127.0.0.1:8091', `127.0.0.1:${port}`))
  const program = new NodeProgram(t, ['--import', './test/docs/from-source.ts', file])
  t.is((await program.exited).code, 0, program.stderr)
  t.is(program.stdout, 'reserved 3\nsold 3\n')
})

test('it names every export and every function', async (t) => {
  const { port } = await startApp(t)
  const client = await exported.createClient({ applicationId: 'shop', servers: [`127.0.0.1:${port}`] })
  await client.close()
  for (const name of [...Object.keys(exported), ...Object.keys(client)])
    if (name !== 'default') t.regex(page, new RegExp(`\`${name}[\`(]`), name)
})

test('it names every option and every error code', (t) => {
  const errors = readFileSync(join(ROOT, 'plugin/client/common/errors.ts'), 'utf8')
  for (const name of [...CLIENT_OPTIONS, ...errors.match(/SEATA_\w+/g)!]) t.true(page.includes(`\`${name}\``), name)
})
