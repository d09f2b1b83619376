// Mutation testing: changes one place of the source at a time, and prints the changes that no test notices.
// The mutants run in a copy of the working tree, so an interruption leaves none behind.
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { DEFAULT_KINDS, KINDS, type Kind, mutantsOf } from './mutants.ts'

const USAGE = `npm run mutate -- [FILE...] [--commits FROM..TO] --tests 'ARGUMENTS OF AVA' [--tests ...] [--all | --only KIND,...] [--minutes N]`
/** A mutant counts as noticed if its tests take so many times longer than without it. */
const SLOWDOWN = 5

const root = join(import.meta.dirname, '../..')
const git = (...args: string[]) =>
  String(execFileSync('git', args, { cwd: root, maxBuffer: 2 ** 28 }))
    .split('\n')
    .filter(Boolean)
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    commits: { type: 'string' },
    tests: { type: 'string', multiple: true, default: [] },
    all: { type: 'boolean', default: false },
    only: { type: 'string' },
    minutes: { type: 'string', default: '45' }
  }
})
const kinds = (values.only?.split(',') as Kind[] | undefined) ?? (values.all ? KINDS : DEFAULT_KINDS)
const sources = positionals.length > 0 ? positionals : ['plugin', 'gateway', 'tc-core']
const files = git('ls-files', '--cached', '--others', '--exclude-standard', '--', ...sources).filter(
  (file) => file.endsWith('.ts') && existsSync(join(root, file))
)
if (
  values.tests.length === 0 ||
  files.length === 0 ||
  !kinds.every((kind) => KINDS.includes(kind)) ||
  (positionals.length === 0 && !values.commits) ||
  !(Number(values.minutes) > 0)
) {
  console.error(USAGE)
  process.exit(2)
}
const commits = values.commits ? new Set(git('rev-list', values.commits)) : null
const touched = values.commits ? new Set(git('diff', '--name-only', values.commits)) : null

/** `timeout` stops the whole process group, because a mutant can leave a child in a loop. */
function passes(tests: string, seconds: number): boolean {
  const ava = ['node_modules/.bin/ava', '--fail-fast', ...tests.split(' ')]
  return spawnSync('timeout', ['-s', 'KILL', String(seconds), ...ava], { cwd: copy, stdio: 'ignore' }).status === 0
}

const copy = mkdtempSync(join(tmpdir(), 'seata-mutate-'))
process.on('exit', () => rmSync(copy, { recursive: true, force: true })).on('SIGINT', () => process.exit(130))
cpSync(root, copy, { recursive: true, filter: (path) => !/\/(node_modules|dist|\.git)$/.test(path) })
symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'))

const stages = values.tests.map((tests) => {
  const begun = performance.now()
  if (passes(tests, 3_600)) return { tests, seconds: Math.ceil((SLOWDOWN * (performance.now() - begun)) / 1000) }
  console.error(`These tests fail without a mutant: ${tests}`)
  return process.exit(2)
})
const until = performance.now() + Number(values.minutes) * 60_000
const counts = { noticed: 0, survived: 0, 'not tried': 0 }
for (const file of files.filter((file) => touched?.has(file) ?? true)) {
  const content = readFileSync(join(root, file), 'utf8')
  const blamed = commits && git('blame', '-ls', '--root', '--', file).map((line) => commits.has(line.slice(0, 40)))
  for (const { start, end, replacement } of await mutantsOf(file, content, kinds)) {
    const line = content.slice(0, start).split('\n').length
    if (blamed?.[line - 1] === false) continue
    if (performance.now() > until) {
      counts['not tried']++
      continue
    }
    writeFileSync(join(copy, file), content.slice(0, start) + replacement + content.slice(end))
    const survives = stages.every(({ tests, seconds }) => passes(tests, seconds))
    counts[survives ? 'survived' : 'noticed']++
    const change = `${content.slice(start, end)}  ->  ${replacement}`.replaceAll(/\s*\n\s*/g, ' ')
    if (survives) console.log(`${file}:${line}  ${change}`)
    // A signal is handled only between two turns of the event loop.
    await new Promise(setImmediate)
  }
  writeFileSync(join(copy, file), content)
}
console.log(
  Object.entries(counts)
    .map(([what, count]) => `${count} ${what}`)
    .join(', ')
)
process.exitCode = counts.survived > 0 ? 1 : 0
