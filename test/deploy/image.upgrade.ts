// The steps of the Dockerfile, carried out in empty folders, give a coordinator that works.
import { execFileSync, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { build, pathIn } from './dockerfile.ts'
import { assertCommits } from './transaction.ts'

const root = join(import.meta.dirname, '../..')

longTest('the image commits a transaction, serves the console, and has etcd', async (t) => {
  const image = build(join(root, 'examples/compose/Dockerfile'), root, temporaryDirectory(t))
  const cwd = pathIn(image, '.')
  const env = { ...image.env, HOME: cwd, SEATA_HOST: '127.0.0.1', SEATA_PORT: '0', SEATA_HTTP_PORT: '0' }
  const [program, ...args] = [...image.entrypoint, ...image.command]
  const child = spawn(program!, args, { cwd, env })
  t.teardown(() => child.kill('SIGKILL'))
  let errors = ''
  child.stderr.on('data', (chunk) => (errors += chunk))
  const { value: line } = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next()
  const [, port, http] = /Seata on \S+:(\d+), HTTP on (\S+), store/.exec(line ?? '') ?? t.fail(errors)

  await assertCommits(t, Number(port))
  t.true(existsSync(pathIn(image, 'data/seata.db')))
  const page = await fetch(`http://${http}/ui/`)
  t.is(page.status, 200)
  // Its own files, and the libraries in its import map.
  const files = [...(await page.text()).matchAll(/"([^"]+\.(?:m?js|css))"/g)].map(([, path]) => path!)
  t.true(files.length > 3)
  for (const path of files) t.is((await fetch(new URL(path, page.url))).status, 200, path)
  t.is(execFileSync('sh', ['-c', 'command -v etcd'], { env, encoding: 'utf8' }).trim(), pathIn(image, 'bin/etcd'))
  t.false(existsSync(pathIn(image, 'node_modules/ava')))
})
