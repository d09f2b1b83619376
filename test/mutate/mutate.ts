// Mutation testing: changes one condition of the source at a time, and prints the changes that no test notices.
// Stryker's instrumenter finds the mutants. They run in a copy of the working tree, so an interruption leaves none behind.
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

const USAGE = `npm run mutate -- [FILE...] [--commits FROM..TO] --tests 'ARGUMENTS OF AVA' [--tests ...] [--all] [--minutes N]`
const INSTRUMENTER = '@stryker-mutator/instrumenter'
const VERSION = '10.3.0'
const CONDITIONS = ['ConditionalExpression', 'EqualityOperator', 'LogicalOperator', 'BooleanLiteral']
/** A mutant counts as noticed if its tests take so many times longer than without it. */
const SLOWDOWN = 5

interface Mutant {
  readonly mutatorName: string
  readonly replacement: string
  /** Lines and columns begin at 0. */
  readonly location: Record<'start' | 'end', { line: number; column: number }>
}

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
    minutes: { type: 'string', default: '45' }
  }
})
const sources = positionals.length > 0 ? positionals : ['plugin', 'gateway', 'tc-core']
const files = git('ls-files', '--cached', '--others', '--exclude-standard', '--', ...sources).filter(
  (file) => file.endsWith('.ts') && existsSync(join(root, file))
)
if (
  values.tests.length === 0 ||
  files.length === 0 ||
  (positionals.length === 0 && !values.commits) ||
  !(Number(values.minutes) > 0)
) {
  console.error(USAGE)
  process.exit(2)
}
const commits = values.commits ? new Set(git('rev-list', values.commits)) : null
const touched = values.commits ? new Set(git('diff', '--name-only', values.commits)) : null

/** It is installed on demand, because it would double the packages that every `npm ci` fetches. */
async function loadInstrumenter() {
  const folder = join(root, 'node_modules/.cache', `stryker-${VERSION}`)
  mkdirSync(folder, { recursive: true })
  if (!existsSync(join(folder, 'package-lock.json')))
    execFileSync('npm', ['install', '--prefix', folder, '--ignore-scripts', '--no-audit', `${INSTRUMENTER}@${VERSION}`])
  const { Instrumenter } = await import(createRequire(join(folder, 'index.js')).resolve(INSTRUMENTER))
  return new Instrumenter(new Proxy({}, { get: () => () => false }))
}

async function mutantsOf(file: string, content: string): Promise<Mutant[]> {
  const options = { plugins: null, excludedMutations: [], ignorers: [] }
  const { mutants } = await instrumenter.instrument([{ name: file, content, mutate: true }], options)
  const blamed = commits && git('blame', '-ls', '--root', '--', file).map((line) => commits.has(line.slice(0, 40)))
  return mutants.filter(
    ({ mutatorName, location }: Mutant) =>
      (values.all || CONDITIONS.includes(mutatorName)) && (blamed?.[location.start.line] ?? true)
  )
}

/** `timeout` stops the whole process group, because a mutant can leave a child in a loop. */
function passes(tests: string, seconds: number): boolean {
  const ava = ['node_modules/.bin/ava', '--fail-fast', ...tests.split(' ')]
  return spawnSync('timeout', ['-s', 'KILL', String(seconds), ...ava], { cwd: copy, stdio: 'ignore' }).status === 0
}

const instrumenter = await loadInstrumenter()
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
  const lines = content.split('\n')
  const offsetOf = ({ line, column }: Mutant['location']['start']) =>
    lines.slice(0, line).join('\n').length + Math.sign(line) + column
  for (const { replacement, location, mutatorName } of await mutantsOf(file, content)) {
    if (performance.now() > until) {
      counts['not tried']++
      continue
    }
    const [start, end] = [offsetOf(location.start), offsetOf(location.end)]
    // Without brackets, `a || b` in place of `a && b` could bind to its neighbours.
    const text = mutatorName === 'LogicalOperator' ? `(${replacement})` : replacement
    writeFileSync(join(copy, file), content.slice(0, start) + text + content.slice(end))
    const survives = stages.every(({ tests, seconds }) => passes(tests, seconds))
    counts[survives ? 'survived' : 'noticed']++
    const change = `${content.slice(start, end)}  ->  ${replacement}`.replaceAll(/\s*\n\s*/g, ' ')
    if (survives) console.log(`${file}:${location.start.line + 1}  ${change}`)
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
