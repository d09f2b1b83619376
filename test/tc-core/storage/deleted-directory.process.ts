// An embedded store in a working directory that was deleted.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'

const directory = mkdtempSync(join(tmpdir(), 'seata-lmdb-'))
test.after.always(() => rmSync(directory, { recursive: true, force: true }))

test('a store in a deleted directory is refused', (t) => {
  const gone = mkdtempSync(join(directory, 'gone-'))
  const open = join(import.meta.dirname, '../../../tc-core/storage/open.ts')
  const code = `process.chdir(${JSON.stringify(gone)}); fs.rmdirSync(${JSON.stringify(gone)})
    for (const url of ['sqlite:data', 'sqlite:${directory}/there', 'lmdb:data'])
      await (await import(${JSON.stringify(open)})).openStorage(url).then(() => console.log('open'), (e) => console.log(e.code))
    process.exit(0)`
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', `import fs from 'node:fs'; ${code}`], {
    encoding: 'utf8',
    timeout: 60_000
  })
  t.deepEqual(stdout.trim().split('\n'), Array(3).fill('SEATA_STORE_OPEN_FAILED'))
})
