// On a Node.js that is too old, the first error explains it, and is not a failed import.
import { readFileSync } from 'node:fs'
import test from 'ava'
import { OLDEST, tooOld } from '../../../tc-core/base/node-version.ts'

test('the oldest supported Node.js is the one in package.json', (t) => {
  const { engines } = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'))
  t.is(engines.node, `>=${OLDEST.join('.')}`)
})

test('older versions get an error message, and all others none', (t) => {
  for (const version of ['v20.20.2', 'v26.9.9', 'v24.24.0'])
    t.is(tooOld(version), `fastify-seata needs Node.js 26.10 or later, but this is ${version}`)
  for (const version of ['v26.10.0', 'v26.15.1', 'v27.0.0', 'v100.0.0']) t.is(tooOld(version), null)
})

/** Names that Node 20 does not have. An import of one fails before any of our code runs. */
const NEW = /\b(\w+CompileCache\w*|zstd\w+)\b|node:sqlite/

test('no module imports a name that an old Node.js lacks, so that the check comes first', (t) => {
  const seen = new Set<string>()
  const look = (file: URL) => {
    if (seen.has(file.href)) return
    seen.add(file.href)
    const source = readFileSync(file, 'utf8')
    for (const [, names = '', from = ''] of source.matchAll(
      /^(?:import|export)\s+(?!type\s)(?:([^';]*?)\sfrom\s+)?'([^']+)'/gm
    )) {
      t.notRegex(`${names} ${from}`, NEW, file.pathname)
      if (from.startsWith('.')) look(new URL(from, file))
    }
  }
  for (const entry of ['index', 'cli']) look(new URL(`../../../plugin/${entry}.ts`, import.meta.url))
  t.true(seen.size > 20, `${seen.size} files`)
})
