// Finding an installed Seata server.
import { mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import test from 'ava'
import { temporaryDirectory } from '../../support/directory.ts'
import { installedAt } from './installed.ts'

test('a server is found by its folder or its class path, and started as its version needs', (t) => {
  const folder = temporaryDirectory(t)
  const jars = [
    'seata-server/lib/seata-core-2.10.0.jar',
    'seata-server/target/seata-server.jar',
    'old/seata-server-2.0.0.jar'
  ].map((jar) => join(folder, jar))
  for (const jar of jars) {
    mkdirSync(dirname(jar), { recursive: true })
    writeFileSync(jar, '')
  }
  t.deepEqual(installedAt(folder), {
    version: '2.10.0',
    classPath: jars.slice(0, 2).join(delimiter),
    mainClass: 'org.apache.seata.server.ServerApplication',
    hasOnePort: true
  })
  t.like(installedAt(join(folder, 'old/*')), {
    classPath: jars[2],
    mainClass: 'io.seata.server.ServerApplication',
    hasOnePort: false
  })
  t.throws(() => installedAt(join(folder, 'missing')), { message: /has no Seata server/ })
  for (const place of ['', '--publish']) t.throws(() => installedAt(place), { message: /needs a folder/ })
})
