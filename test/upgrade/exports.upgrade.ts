// What `import 'fastify-seata'` gives: every export of the last release is here, with types that fit the programs written against it.

import { execFileSync } from 'node:child_process'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import test from 'ava'
import { optionsFor } from '../../plugin/config/options/options.ts'
import { isRemovedOption, NEW_ENGINES } from './intended-changes.ts'
import { checkTypes, manifestOf, packageOf, typesIn, withIntendedChanges } from './packages.ts'
import { checkout, internalsOf, LAST } from './released.ts'

const root = join(import.meta.dirname, '../..')
const PROGRAM = join(import.meta.dirname, 'program.ts')

function run(made: string, options: object): unknown {
  const args = [join(made, 'user/program.ts'), JSON.stringify(options)]
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8', cwd: made }))
}

const ours = packageOf(root)

test('every option of the plugin has a hint in the built types', (t) => {
  const types = readFileSync(join(ours, 'dist/plugin/config/plugin-options.d.ts'), 'utf8')
  for (const { key } of optionsFor('plugin')) t.regex(types, new RegExp(`\\* .+\\s+\\*/\\s+${key}\\?:`), key)
})

const released = checkout(LAST)
const theirs = packageOf(released)

test('the package has what that of the last release has', async (t) => {
  const [before, now] = [manifestOf(theirs), manifestOf(ours)]
  t.like(now, { bin: before.bin, exports: before.exports, engines: NEW_ENGINES ?? before.engines })
  const entry = (made: string) => import(pathToFileURL(join(made, 'dist/plugin/index.js')).href)
  const [old, module] = (await Promise.all([entry(theirs), entry(ours)])) as Record<string, unknown>[]
  t.true(Object.keys(old!).length > 0)
  for (const [name, value] of Object.entries(old!)) t.is(typeof module![name], typeof value, name)
})

test('its types fit programs written against the last release', (t) => {
  // Options are what a program gives; see below.
  const names = typesIn(readFileSync(join(theirs, 'dist/plugin/index.d.ts'), 'utf8')).filter(
    (name) => name !== 'SeataOptions'
  )
  t.true(names.length > 3, names.join())
  const lines = names.map((name) => `export const of${name} = (ours: now.${name}): before.${name} => ours`)
  const [before, now] = [withIntendedChanges(t, theirs), ours].map((made) =>
    JSON.stringify(join(made, 'dist/plugin/index.js'))
  )
  const text = `import type * as before from ${before}
import type * as now from ${now}
// What a program gets.
${lines.join('\n')}
// Classes with private parts fit nothing but themselves: what counts is what is public.
type Open<T> = T extends (...args: never[]) => unknown ? T : { [K in keyof T]: T[K] }
type Values<M> = { [K in Exclude<keyof M, 'default'>]: Open<M[K]> }
export const values = (ours: Values<typeof now>): Values<typeof before> => ours
// What it gives.
type OptionsOf<F> = F extends (app: never, options: infer O, ...rest: never[]) => unknown ? O : never
export const options = (theirs: OptionsOf<typeof before.default>): OptionsOf<typeof now.default> => theirs
`
  const file = join(ours, 'user/types.ts')
  writeFileSync(file, text)
  t.notThrows(() => checkTypes(root, file))
})

test('a program that takes everything does with this version what it does with the last release', async (t) => {
  const { OPTIONS, hasOption, defaultOf } = (await internalsOf(
    released,
    'options'
  )) as typeof import('../../plugin/config/options/options.ts')
  const all = OPTIONS.filter((option) => hasOption('plugin', option) && !isRemovedOption(option))
  const defaults = Object.fromEntries(all.map((option) => [option.key, defaultOf('plugin', option)]))
  // The table has the default of `open` as an empty text, which a program writes as a list.
  const options = { ...defaults, open: [], port: 0, kv: 'memory:', prefix: '/seata' }
  for (const made of [theirs, ours]) {
    copyFileSync(PROGRAM, join(made, 'user/program.ts'))
    // Each option by its name, so that the compiler sees it.
    const typed = `import type { SeataOptions } from 'fastify-seata'\nexport const all: SeataOptions = ${JSON.stringify(options)}\n`
    writeFileSync(join(made, 'user/options.ts'), typed)
    const files = ['program.ts', 'options.ts'].map((name) => join(made, 'user', name))
    t.notThrows(() => checkTypes(made, ...files))
  }
  t.deepEqual(run(ours, options), run(theirs, options))
})
