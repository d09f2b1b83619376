// The pages of the manual that a released program prints must still lead somewhere.
import { execFileSync } from 'node:child_process'
import test from 'ava'
import { exists, ROOT, read } from '../docs/markdown.ts'
import { RELEASES } from './released.ts'

/** Later releases remove the links from the texts of options before they print them. */
const HELP_HAS_LINKS = ['0.2.0', '0.3.0', '0.4.0']

/** The lines of a release's source that name a page, except for comments. */
function linesOf(commit: string): string[] {
  const args = ['grep', '-h', String.raw`\.md\b`, commit, '--', 'plugin', 'gateway', 'tc-core', ':!*.md']
  const lines = execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).split('\n')
  return lines.filter((line) => !/^\s*(\/\/|\/?\*)/.test(line))
}

for (const [version, commit] of Object.entries(RELEASES))
  test(`the pages that ${version} prints exist, or the page for its upgrade says where they are`, (t) => {
    const text = linesOf(commit).join('\n')
    const renamed = read('docs/guides/operate/upgrading-from-0x.md')
    const named = text.match(/docs\/[\w./-]+\.md(#[\w-]+)?/g) ?? []
    const linked = HELP_HAS_LINKS.includes(version) ? text.match(/(?<=\]\()[\w./-]+\.md(#[\w-]+)?/g)! : []
    const isRenamed = (link: string) => renamed.includes(`\`${link}\``) || renamed.includes(`\`${link.split('#')[0]}\``)
    const missing = named.filter((page) => !exists(page))
    t.deepEqual([...missing, ...linked.filter((link) => !exists(`docs/${link}`) && !isRenamed(link))], [])
  })

test('the pages to which released clients send their users lead to the steps for moving tables', (t) => {
  for (const page of ['docs/CHANGELOG.md', 'docs/guides/operate/upgrading-from-0x.md'])
    t.true(read(page).includes('migration-tools.md#move-existing-tables-there'), page)
})
