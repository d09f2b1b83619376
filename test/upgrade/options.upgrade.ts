// Options as a released version takes them, each as a flag, a variable, in the file and in the plugin: this version understands the same.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import * as fc from 'fast-check'
import * as ourArguments from '../../plugin/commands/common/arguments.ts'
import * as ourConfig from '../../plugin/config/config.ts'
import type * as ourOptions from '../../plugin/config/options/options.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longUnless } from '../support/long-test.ts'
import { runs } from '../support/runs.ts'
import { isRemovedOption, NEW_DEFAULTS } from './intended-changes.ts'
import { checkout, internalsOf, PEERS } from './released.ts'

type Options = typeof ourOptions
type Option = ourOptions.Option

const root = join(import.meta.dirname, '../..')
const COMMANDS = ['start', 'node', 'gateway'] as const
/** Texts that are drawn for an option, out of all that its pattern allows. */
const DRAWN = runs(5, 60)

/** Of all that a pattern allows, what people write: hosts, folders and words. The rest was taken, and failed later. */
async function drawnFrom(pattern: string): Promise<string[]> {
  const matches = new RegExp(pattern)
  // fast-check knows no lookaheads, so the filter below applies them.
  const simple = new RegExp(pattern.replace(/\(\?[=!](?:[^()]|\([^()]*\))*\)/g, ''))
  const drawn = await fc.sample(fc.stringMatching(simple), { numRuns: DRAWN, seed: 1 })
  return drawn.map((text) => text.replace(/[^\w.:/,-]/g, 'a')).filter((text) => matches.test(text))
}

/** Everything that may be given, or what it may look like. */
async function valuesOf(option: Option): Promise<(string | number | boolean)[]> {
  if (option.type === 'boolean') return [true, false]
  if (option.type === 'integer') return [option.default, option.minimum, option.maximum, option.minimum + 1]
  const { pattern, values = [] } = option
  if (values.length > 0) return [...values]
  // Short keys are refused now, and a second key needs a first.
  if (/clusterKey$/i.test(option.key))
    return option.key === 'clusterKey' ? ['', 'k'.repeat(32), ` "${'k'.repeat(32)}"`] : ['']
  const drawn = pattern ? drawnFrom(pattern) : fc.sample(fc.string(), { numRuns: DRAWN, seed: 1 })
  return [option.default, ...(await drawn)]
}

/** Fails where `theirs` takes something and `ours` does not understand the same. What this version has besides does not matter. */
function same(t: ExecutionContext, theirs: () => object, ours: () => object, option: Option, value: unknown): void {
  let before: object
  try {
    before = theirs()
  } catch {
    return
  }
  const said = `${option.key} ${JSON.stringify(value)}`
  const now: Record<string, unknown> = {}
  t.notThrows(() => Object.assign(now, ours()), said)
  const kept = Object.entries(before)
    .filter(([key]) => !isRemovedOption({ key }))
    .map(([key, was]) => [key, key !== option.key && key in NEW_DEFAULTS ? NEW_DEFAULTS[key] : was] as const)
  t.deepEqual(Object.fromEntries(kept.map(([key]) => [key, now[key]])), Object.fromEntries(kept), said)
}

for (const commit of PEERS) {
  const folder = checkout(commit)
  const released: Options & typeof ourArguments & typeof ourConfig = await internalsOf(folder, 'options')
  const kept = released.OPTIONS.filter((option) => !isRemovedOption(option))

  for (const command of COMMANDS) {
    longUnless(command === 'start')(`${command} has every option of ${commit}`, async (t) => {
      const file = join(temporaryDirectory(t), 'seata.yml')
      // Without nodes there is no gateway.
      const needed = command === 'gateway' ? { nodes: 'n1:9091' } : {}
      for (const option of kept.filter((one) => released.hasOption(command, one))) {
        const [flag, variable] = [released.flagOf(option), released.variableOf(option)]
        for (const value of await valuesOf(option)) {
          const ways: [args: string[], env: NodeJS.ProcessEnv][] = [
            [[`${flag}=${value}`], { SEATA_NODES: needed.nodes }],
            [[flag, `${value}`], { SEATA_NODES: needed.nodes }],
            [[], { SEATA_NODES: needed.nodes, [variable]: `${value}` }],
            [['--config', file], {}],
            [[], { SEATA_CONFIG: file }]
          ]
          writeFileSync(file, JSON.stringify({ ...needed, [option.key]: value }))
          for (const [args, env] of ways) {
            const read = (by: typeof ourArguments) => () => by.readArguments(command, args, env).config
            same(t, read(released), read(ourArguments), option, value)
          }
        }
      }
    })
  }

  test(`the plugin has every option of ${commit}`, async (t) => {
    for (const option of kept.filter((one) => released.hasOption('plugin', one)))
      for (const value of await valuesOf(option)) {
        const read = (by: typeof ourConfig) => () => by.configure({ [option.key]: value }, 'plugin')
        same(t, read(released), read(ourConfig), option, value)
      }
  })

  test(`a file that ${commit} reads says the same`, (t) => {
    const file = join(temporaryDirectory(t), 'seata.yml')
    const written: Readonly<Record<string, readonly string[]>> = {
      traceSlow: ['5', '007', '1e3', '5 # a comment', '&a 5'],
      learner: ['true', 'True', 'FALSE', 'false'],
      alertSecret: ['plain words', '"a\\nb"', "'it''s'", '" x "', '|\n  a\n  b\n', '>-\n  a\n  b', '!!str 5', 'a#b']
    }
    for (const [key, texts] of Object.entries(written)) {
      const option = released.OPTIONS.find((one) => one.key === key)!
      for (const text of texts) {
        writeFileSync(file, `# ours\n${key}: ${text}\n`)
        const read = (by: typeof ourArguments) => () => by.readArguments('node', ['--config', file], {}).config
        t.notThrows(read(released), text)
        same(t, read(released), read(ourArguments), option, text)
      }
    }
  })

  test(`every variable that ${commit} reads is read`, (t) => {
    const named = (checkoutOf: string) => {
      const names = readdirSync(join(checkoutOf, 'plugin'), { recursive: true, encoding: 'utf8' })
      const sources = names
        .filter((name) => name.endsWith('.ts'))
        .map((name) => readFileSync(join(checkoutOf, 'plugin', name), 'utf8'))
      return new Set(sources.join('\n').match(/\b(SEATA|OTEL|XDG)_[A-Z_]*[A-Z]\b/g))
    }
    const ours = named(root)
    for (const name of named(folder)) t.true(ours.has(name), name)
    t.true(named(folder).size > 5)
  })
}
