// docs/reference/client.md names everything that the client offers.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { CLIENT_OPTIONS } from '../../plugin/client/common/options.ts'
import * as exported from '../../plugin/client/index.ts'
import { startApp } from '../support/app.ts'

const ROOT = join(import.meta.dirname, '../..')
const page = readFileSync(join(ROOT, 'docs/reference/client.md'), 'utf8')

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
