// A coordinator in a bundle says what is wrong.
import { join } from 'node:path'
import test from 'ava'
import { build } from 'esbuild'
import { temporaryDirectory } from '../support/directory.ts'
import { NodeProgram } from '../support/processes.ts'

const contents = `import Fastify from 'fastify'
  import seata from './plugin/index.ts'
  const app = Fastify({ pluginTimeout: 0 }).register(seata, { port: 0, kv: 'memory:', routes: 'none' })
  app.ready().finally(() => app.close())`

test('only a bundled coordinator asks to be kept external', async (t) => {
  const outfile = join(temporaryDirectory(t), 'app.cjs')
  const stdin = { contents, resolveDir: join(import.meta.dirname, '../..') }
  await build({ stdin, outfile, bundle: true, platform: 'node', external: ['lmdb'], logLevel: 'silent' })
  const programs = [[outfile], ['--input-type=module', '--eval', contents]].map((args) => new NodeProgram(t, args))
  await Promise.all(programs.map(({ exited }) => exited))
  t.deepEqual(
    programs.map(({ stderr }) => stderr.includes('mark the package as external')),
    [true, false]
  )
})
