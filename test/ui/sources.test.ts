// The sources of the pages: their first lines, and that both languages have every text.
import test from 'ava'
import { EVENTS } from '../../plugin/backend/change.ts'
import { KIND_NAMES } from '../../plugin/problems/kinds.ts'
import { ACTIONS, STAGES, stageOf } from '../../tc-core/operator/operator.ts'
import { BranchStatus, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { filesOf, load, textOf } from './web.ts'

test('every file says in its first line what it is for', (t) => {
  for (const name of [...filesOf('.js'), ...filesOf('.css')]) t.regex(textOf(name), /^(\/\/|\/\*) .{20,}/, name)
})

const holesOf = (text: string) => [...new Set([...text.matchAll(/\{(\w+)(?!\w*\|)/g)].map(([, name]) => name!))].sort()

test('English and Chinese have the same texts, with the same values in them', async (t) => {
  const { TEXTS } = await load('texts/text.js')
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
    .filter((name) => !/^texts\/.*(en|zh)\.js$/.test(name))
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
  const { STATUSES } = await load('model/statuses.js')
  const wanted = [
    ...STAGES.map((name) => `stage.${name}`),
    ...ACTIONS.flatMap((name) => [`action.${name}`, `about.${name}`]),
    ...Object.entries(EVENTS).flatMap(([kind, events]) => [
      `happened.${kind}`,
      ...events.map((name) => (kind === 'action' ? `action.${name}` : `happened.${kind}.${name}`))
    ]),
    ...KIND_NAMES.map((kind) => `alert.${kind}`),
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
