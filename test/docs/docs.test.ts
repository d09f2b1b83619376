// The docs tell the truth: generated parts are fresh, what they name exists, translations have the same code, and tests run that code.
import { existsSync, globSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import test from 'ava'
import { runProgram } from '../../plugin/commands/program.ts'
import { OPTIONS, variableOf } from '../../plugin/config/options/options.ts'
import { ERRORS } from '../../tc-core/base/errors.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { GENERATED } from './generate.ts'
import { blocksOf, commandsOf, FENCED, PAGES, ROOT, read } from './markdown.ts'
import { ELSEWHERE, isElsewhere, TESTS_OF } from './snippets.ts'

const textOf = (...patterns: string[]) => globSync(patterns, { cwd: ROOT }).map(read).join('\n')
const product = textOf('{plugin,gateway,tc-core}/**/*.{ts,js}')
const TRANSLATIONS = PAGES.filter((page) => page.includes('zh-CN'))
const ORIGINALS = PAGES.filter((page) => !TRANSLATIONS.includes(page))
const FOR_CONTRIBUTORS = /ARCHITECTURE|CONTRIBUTING|internals|^test\//

/** What a page has in backticks, outside of code blocks. */
const spansOf = (page: string) =>
  [
    ...read(page)
      .replace(FENCED, '')
      .matchAll(/`([^`]+)`/g)
  ].map(([, span]) => span!)

test('generated tables and types are fresh; npm run docs writes them', (t) => {
  for (const [path, make] of Object.entries(GENERATED)) t.is(read(path), make(path), path)
  const [options, errors] = [read('docs/reference/configuration.md'), read('docs/reference/errors.md')]
  for (const { key } of OPTIONS) t.true(options.includes(`\`${key}\``), key)
  for (const code of Object.keys(ERRORS)) t.true(errors.includes(`| \`${code}\``), code)
})

test('a translation says that a model made it, and has the code and the sections of its original', (t) => {
  t.is(TRANSLATIONS.length, 5)
  const partsOf = (page: string) => ({
    blocks: read(page).match(FENCED),
    spans: spansOf(page).sort(),
    headings: read(page).match(/^#+ /gm),
    rows: read(page).match(/^\|/gm)?.length
  })
  for (const page of TRANSLATIONS) {
    t.regex(read(page), /由模型翻译/)
    const [, original] = /\[English\]\((.+?)\)/.exec(read(page))!
    t.deepEqual(partsOf(page), partsOf(join(dirname(page), original!)), page)
  }
})

test('each code block has a test that reads its page, or is listed as tested elsewhere', (t) => {
  for (const page of ORIGINALS) {
    const blocks = [...read(page).matchAll(FENCED)]
    t.notRegex(read(page).replace(FENCED, ''), /\n\n {4,}\S/, `${page} has a block without a language`)
    for (const code of blocksOf(page, 'json')) t.notThrows(() => JSON.parse(code), page)
    const others = blocks.filter(([, language]) => !['sh', 'text', 'json'].includes(language!))
    const lines = [...commandsOf(page), ...others.map(([, , code]) => code!.split('\n')[0]!)]
    t.is(page in TESTS_OF, !lines.every(isElsewhere), page)
    for (const file of TESTS_OF[page] ?? []) t.true(read(file).includes(basename(page)), `${file} and ${page}`)
  }
  for (const [, file] of ELSEWHERE) t.true(existsSync(join(ROOT, file)), file)
})

test('every command that a page names exists, and has its flags', async (t) => {
  const helps = new Map<string, string>()
  const helpOf = async (name: string) => {
    const print = (text: string) => void helps.set(name, text)
    if (!helps.has(name)) await runProgram([name, '--help'], {}, { print, ask: null })
    return helps.get(name)!
  }
  const names = (await helpOf('help')).match(/(?<=^fastify-seata )\w\S*/gm)!
  const forUsers = ORIGINALS.filter((page) => !FOR_CONTRIBUTORS.test(page))
  for (const page of forUsers) {
    for (const line of [...commandsOf(page), ...spansOf(page)]) {
      const [, name, rest] = /(?:fastify-seata |plugin\/cli\.ts |^(?=(?:tx|locks) ))([a-z]\S*)(.*)/.exec(line) ?? []
      if (!name) continue
      if (!t.true(names.includes(name), `${page}: ${line}`)) continue
      for (const flag of rest!.match(/(?<= )--[\w-]+/g) ?? [])
        t.regex(await helpOf(name), new RegExp(`${flag}(?![\\w-])`), `${page}: ${line}`)
    }
  }
  const flags = new Set((await Promise.all(names.map(helpOf))).join().match(/--[\w-]+/g))
  for (const page of forUsers.filter((page) => page.startsWith('docs/'))) {
    for (const flag of spansOf(page).flatMap((span) => /^--[a-z][a-z-]*(?= |$)/.exec(span) ?? []))
      t.true(flags.has(flag), `${page} names ${flag}`)
  }
})

/** Names of JDBC, Seata, Sentry, stunnel and certificates that the source does not spell in this way. */
const FOREIGN = [
  'beforeImage',
  'checkIP',
  'requireSSL',
  'afterImage',
  'serverAuth',
  'clientAuth',
  'enableOpenTelemetrySetup'
]

test('every option, variable, error and field that a page names is known to the code', (t) => {
  const code = product + textOf('examples/**/*.{ts,yaml,java}')
  const known = new Set([...code.match(/\w+/g)!, ...OPTIONS.map(variableOf), ...FOREIGN])
  // The page of Seata's settings is made from their table, and shows other spellings on purpose.
  for (const page of ORIGINALS.filter((page) => !/seata-settings|testing/.test(page))) {
    const names = spansOf(page).flatMap((span) => /^(?:[a-z]+[A-Z]\w*|SEATA_\w+)(?=$|[:=(])/.exec(span) ?? [])
    t.deepEqual(
      names.filter((name) => !known.has(name) && !new RegExp(`^(function|const) ${name}\\b`, 'm').test(read(page))),
      [],
      page
    )
  }
})

test('every route that a page names exists', (t) => {
  const routes = read('test/plugin/server/routes.txt').replace(/:xid/g, 'XID').replace(/:name/g, 'NAME').split(/\s+/)
  for (const page of ['docs/reference/http-api.md', 'docs/guides/http-participants.md']) {
    const paths = spansOf(page).flatMap((span) => /(?<=^(?:GET |POST )?)\/[\w/.-]+\w$/.exec(span) ?? [])
    for (const path of paths.filter((path) => !path.startsWith('/nodes/'))) t.true(routes.includes(path), path)
  }
})

test('every npm script that a page names exists', (t) => {
  const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> }
  for (const page of PAGES) {
    for (const [, name] of read(page).matchAll(/npm run ([\w:]+)/g)) t.truthy(scripts[name!], `${page} names ${name}`)
  }
})

test('every file and folder that the pages for contributors name exists', (t) => {
  const paths = globSync('{plugin,gateway,tc-core,test}/**', { cwd: ROOT }).map((path) => `/${path}`)
  for (const page of PAGES.filter((page) => FOR_CONTRIBUTORS.test(page))) {
    for (const name of spansOf(page).filter((span) => /^((\w[\w-]*\/)+[\w.-]*|[\w-]+\.ts)$/.test(span)))
      t.true(
        paths.some((path) => path.endsWith(`/${name.replace(/\/$/, '')}`)),
        `${page} names ${name}`
      )
  }
})

test('every limit and error has a test that names it', (t) => {
  const tests = textOf('test/!(docs)/**/*.{test,process}.ts')
  for (const { key } of OPTIONS) if (/^max[A-Z]/.test(key)) t.true(tests.includes(key), `no test sets ${key}`)
})

test('every option of a store that reference/stores.md names is one that it takes, and none is left out', async (t) => {
  const [, redis] = read('docs/reference/stores.md').split('## Redis-compatible stores')
  const named = [...redis!.split('### Products')[0]!.matchAll(/^\| (`.+?`) \|/gm)].flatMap(([, cell]) =>
    cell!.split(', ')
  )
  const refusal = await t.throwsAsync(openStorage('redis://127.0.0.1?nothing=1'))
  const [, taken] = /options (.*)$/.exec(refusal!.message)!
  t.deepEqual(named.map((name) => name.replaceAll('`', '')).sort(), taken!.split(', ').sort())
})
