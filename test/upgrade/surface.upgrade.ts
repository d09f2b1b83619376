// What scripts, probes and dashboards see of the last release is there in this one: commands, exit codes, lines, routes, fields and metrics.

import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { longTest } from '../support/long-test.ts'
import { silentServer } from '../support/ports.ts'
import { INTENDED_CHANGES } from './intended-changes.ts'
import { checkout, LAST } from './released.ts'
import { type Surface, Version } from './surface.ts'

const root = join(import.meta.dirname, '../..')

/**
 * Only chance produces these: garbage collections, the kinds of open handles, what made a trace slow, and the latency of
 * a store, which is unknown until it was called in four different seconds. The event loop's delay is unknown just
 * after another scrape.
 */
const BY_CHANCE =
  /^nodejs_(gc_duration_seconds_|active_\w+ type |eventloop_lag_\w+_seconds )|\.cause\.values\.|\.stores\[\]\.latencyMs: /
/** These lists may still be empty: samples come after 10 s, and events when the automation acts. */
const FILLED_LATER = /(\/api\/v1\/rates|\/cluster\/events)$/
const isItemField = (word: string) => word.startsWith('.items[].')

function isExcused(of: string, word: string, now: Surface): boolean {
  // Only the list of commands has to name them.
  if (/\w --help$/.test(of) && word.startsWith('fastify-seata ')) return true
  if (INTENDED_CHANGES.some(({ surface }) => surface?.test(`${of} → ${word}`))) return true
  if (FILLED_LATER.test(of)) return isItemField(word) && ![...(now.get(of) ?? [])].some(isItemField)
  return BY_CHANCE.test(word)
}

/** Asserts that everything in `before` is also in `now`, which may have more. */
function expectAll(t: ExecutionContext, before: Surface, now: Surface): void {
  t.true(before.size > 0)
  const missing = [...before].flatMap(([of, words]) =>
    [...words].filter((word) => !now.get(of)?.has(word) && !isExcused(of, word, now)).map((word) => `${of} → ${word}`)
  )
  t.deepEqual(missing, [])
}

const folder = checkout(LAST)
const both = (t: ExecutionContext) => [new Version(t, folder), new Version(t, root)] as const

longTest('every command of the last release, how it ends, and what it prints', async (t) => {
  const [theirs, ours] = both(t)
  const { stdout } = await theirs.run(['--help'])
  const commands = [...stdout.matchAll(/^fastify-seata (\S+)/gm)].map(([, command]) => command!)
  t.true(commands.length >= 7)
  // Without an address, commands for operators would ask whatever runs at the usual port of this machine.
  const at = ['--at', await silentServer(t)]
  const tell = async (version: Version) => {
    for (const command of commands) await version.tell([command, '--help'])
    for (const command of ['--help', '-h', 'help', '--version', 'nonsense', ...commands]) {
      const words = [command].filter((word) => !['start', 'node', 'gateway'].includes(word))
      const asksServer = words.length > 0 && version.surface.get(`$ ${command} --help`)?.has('--at')
      await version.tell(asksServer ? [...words, ...at] : words, words.join())
    }
    await version.tell(['kv-check', 'memory:'])
    await version.tell(['start', '--prt', '1'])
    await version.tell(['start', '--kv', 'sqlite:/dev/null/x', '--port', '0', '--http-port', '0'])
    await version.tell(['gateway'])
    await version.tell(['drain', 'n1', ...at], 'drain, and nobody answers')
  }
  await Promise.all([tell(theirs), tell(ours)])
  expectAll(t, theirs.surface, ours.surface)
})

test('one process: every route, field and metric of the last release', async (t) => {
  const [theirs, ours] = both(t)
  await Promise.all([theirs.start(), ours.start()])
  expectAll(t, theirs.surface, ours.surface)
})

test('a cluster: every route, field and metric of the last release', async (t) => {
  const [theirs, ours] = both(t)
  for (const version of [theirs, ours]) await version.cluster()
  expectAll(t, theirs.surface, ours.surface)
})
