// Every link leads to a file and a heading that exist: those of the manual, and those in code, charts and alert rules.
import { globSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import test from 'ava'
import { exists, PAGES, proseOf, ROOT, read } from './markdown.ts'

/** The chart's immutable ConfigMap names this page, which now only points to its new place. */
const MOVED = ['docs/kubernetes.md']

/** The targets in the repository, from its root. */
function linksOf(page: string): string[] {
  const targets = [...proseOf(page).matchAll(/\]\(([^):]+)\)/g)].map(([, target]) => target!)
  return targets.map((target) => (target.startsWith('#') ? page + target : join(dirname(page), target)))
}

test('every link of a page leads to a file and a heading', (t) => {
  for (const page of PAGES) for (const target of linksOf(page)) t.true(exists(target), `${page} links to ${target}`)
})

test('the pages in the npm package link only to files in it', (t) => {
  const entries: string[] = [...JSON.parse(read('package.json')).files, 'README.md', 'README.zh-CN.md', 'LICENSE']
  const packed = globSync(entries, { cwd: ROOT })
  const isPacked = (path: string) => packed.some((entry) => `${path}/`.startsWith(`${entry}/`))
  const outside = (page: string) => linksOf(page).filter((target) => !isPacked(target.split('#')[0]!))
  t.deepEqual([...PAGES, '.github/SECURITY.md'].filter(isPacked).flatMap(outside), [])
})

test('every page that code and examples name exists', (t) => {
  const files = globSync(['{plugin,gateway,tc-core,test}/**/*.{ts,js}', 'examples/**', '.ci/*'], {
    cwd: ROOT,
    exclude: ['test/bench/data', '**/target', '**/node_modules']
  }).filter((file) => !file.endsWith('.md') && statSync(join(ROOT, file)).isFile())
  const named = files.flatMap((file) =>
    // Texts of the option tables have links that are relative to docs/.
    [...read(file).matchAll(/(?:docs\/|\]\()(\w[\w./-]+\.(?:md|svg)(?:#[\w-]+)?)/g)].map(([, page]) => [file, page])
  )
  t.true(named.length > 50)
  for (const [file, page] of named) t.true(exists(`docs/${page}`), `${file} names ${page}`)
})

test('the index lists every page, and every picture is used', (t) => {
  const listed = ['docs/README.md', ...linksOf('docs/README.md')]
  const unlisted = PAGES.filter((page) => page.startsWith('docs/') && !listed.includes(page))
  t.deepEqual(unlisted.sort(), MOVED)
  const used = PAGES.flatMap(linksOf)
  for (const path of globSync('docs/images/*', { cwd: ROOT })) t.true(used.includes(path), path)
})

test('a newcomer finds each main topic by its name, within two clicks', (t) => {
  const topics: [words: RegExp, heading: string][] = [
    [/first rollback in Java/, 'docs/tutorials/java.md#a-first-transaction'],
    [/Migrate from db/, 'docs/guides/java/migration.md#from-any-mode-without-downtime'],
    [/backup/, 'docs/guides/operate/backup.md#back-up'],
    [/stuck transaction/, 'docs/guides/operate/on-call.md#a-stuck-transaction'],
    [/TLS/, 'docs/guides/operate/security.md#tls'],
    [/capacity planning/, 'docs/reference/performance.md#capacity-planning'],
    [/upgrade/, 'docs/guides/operate/upgrading.md#peers']
  ]
  const links = [...proseOf('README.md').matchAll(/\[([^\]]+)\]\(([^)#]+)/g)]
  for (const [words, heading] of topics) {
    t.true(exists(heading), heading)
    t.true(
      links.some(([, text, page]) => words.test(text!) && heading.startsWith(`${page}#`)),
      `no link says ${words}`
    )
  }
})
