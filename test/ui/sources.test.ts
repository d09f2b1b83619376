// The sources of the pages: their size, their imports, and that both languages have every text.
import { posix } from 'node:path'
import test from 'ava'
import { EVENTS } from '../../plugin/backend/change.ts'
import { ACTIONS, STAGES, stageOf } from '../../tc-core/link/operator.ts'
import { BranchStatus, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { filesOf, load, textOf } from './web.ts'

test('every file says in its first line what it is for, and none has more than 400 lines', (t) => {
  for (const name of [...filesOf('.js'), ...filesOf('.css')]) {
    const lines = textOf(name).split('\n')
    t.regex(lines[0]!, /^(\/\/|\/\*) .{20,}/, name)
    t.true(lines.length <= 401, `${name} has ${lines.length} lines`)
  }
})

test('no modules import each other in a circle', (t) => {
  const importsOf = (name: string) =>
    [...textOf(name).matchAll(/^import .*'(\..*)'/gm)].map(([, path]) => posix.join(posix.dirname(name), path!))
  const done = new Set<string>()
  const visit = (name: string, path: readonly string[]) => {
    t.false(path.includes(name), [...path, name].join(' → '))
    if (done.has(name) || path.includes(name)) return
    for (const next of importsOf(name)) visit(next, [...path, name])
    done.add(name)
  }
  for (const name of filesOf('.js')) visit(name, [])
})

const holesOf = (text: string) => [...new Set([...text.matchAll(/\{(\w+)(?!\w*\|)/g)].map(([, name]) => name!))].sort()

test('English and Chinese have the same texts, with the same values in them', async (t) => {
  const { TEXTS } = await load('text.js')
  const { en, zh } = TEXTS as Record<string, Record<string, string>>
  t.deepEqual(Object.keys(zh!).sort(), Object.keys(en!).sort())
  for (const [key, text] of Object.entries(en!)) {
    t.not(text.trim(), '', key)
    t.not(zh![key]!.trim(), '', key)
    // A number may be left out where Chinese needs no plural, but nothing may be asked for that English does not give.
    const extra = holesOf(zh![key]!).filter((name) => !text.includes(`{${name}`))
    t.deepEqual(extra, [], key)
    const missing = holesOf(text).filter((name) => name !== 'count' && name !== 'n' && !zh![key]!.includes(`{${name}`))
    t.deepEqual(missing, [], key)
  }
})

test('every text is used', async (t) => {
  const { en } = await load('texts/en.js')
  const code = filesOf('.js')
    .filter((name) => !name.startsWith('texts/'))
    .map(textOf)
    .join('\n')
  const families = [...code.matchAll(/named\(\s*'(\w+)'|`(\w+)\.\$\{/g)].map(([, a, b]) => a ?? b)
  // server-text.js goes through these.
  families.push('server')
  const unused = Object.keys(en).filter((key) => !code.includes(`'${key}'`) && !families.includes(key.split('.')[0]!))
  t.deepEqual(unused, [])
})

test('every name that the server sends has a text', async (t) => {
  const { en } = await load('texts/en.js')
  const { STATUSES } = await load('statuses.js')
  const wanted = [
    ...STAGES.map((name) => `stage.${name}`),
    ...ACTIONS.flatMap((name) => [`action.${name}`, `about.${name}`]),
    ...Object.entries(EVENTS).flatMap(([kind, events]) => [
      `happened.${kind}`,
      ...events.map((name) => (kind === 'action' ? `action.${name}` : `happened.${kind}.${name}`))
    ]),
    ...Object.keys(GlobalStatus).map((name) => `status.${name}`),
    ...Object.keys(BranchStatus).map((name) => `answer.${name}`)
  ]
  t.deepEqual(
    wanted.filter((key) => !(key in en)),
    []
  )
  for (const { name, ended } of STATUSES) {
    t.true(name in GlobalStatus, name)
    t.is(stageOf(GlobalStatus[name as keyof typeof GlobalStatus]) === 'ended', ended, name)
  }
})
