// Reads the pages of the manual, and their code blocks.
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

export const ROOT = join(import.meta.dirname, '../..')

export const read = (path: string) => readFileSync(join(ROOT, path), 'utf8')

export const PAGES = globSync(['*.md', 'docs/**/*.md', 'examples/*/README.md', 'test/bench/results/README.md'], {
  cwd: ROOT
}).sort()

export const FENCED = /^```(\w*)\n(.*?)^```$/gms

/** The code blocks of a page in one language. */
export function blocksOf(page: string, language: string): string[] {
  return [...read(page).matchAll(FENCED)].flatMap(([, name, code]) => (name === language ? [code!] : []))
}

/** The lines of all shell blocks, in their order. */
export function commandsOf(page: string): string[] {
  return blocksOf(page, 'sh').flatMap((code) => code.trimEnd().split('\n'))
}

export const proseOf = (page: string) => read(page).replace(FENCED, '')

/** As GitHub makes them of the headings. */
const anchors = new Map(
  PAGES.map((page) => [
    page,
    [...proseOf(page).matchAll(/^#+ (.*)$/gm)].map(([, heading]) =>
      heading!
        .toLowerCase()
        .replace(/[^\p{L}\p{N} _-]/gu, '')
        .replaceAll(' ', '-')
    )
  ])
)

/** Whether a file exists, and has the heading if the target names one. */
export function exists(target: string): boolean {
  const [path, anchor] = target.split('#')
  return anchor === undefined ? existsSync(join(ROOT, path!)) : (anchors.get(path!)?.includes(anchor) ?? false)
}
