// The order of a request's statements on its one connection.
import test from 'ava'
import type { Dialect } from '../../../../plugin/client/databases/database.ts'
import { readSql } from '../../../../plugin/client/databases/sql/sql.ts'
import { isLookUpByKey } from '../../../../plugin/client/xa/aside.ts'
import type { Sender } from '../../../../plugin/client/xa/footprint.ts'
import { LONG_PAUSE_MS, PAUSE_MS, type Place, Turns } from '../../../../plugin/client/xa/turns.ts'
import { TestClock } from '../../../support/clock.ts'
import { turns as rest } from '../../../support/eventually.ts'
import { effectsOf, look, take } from './schema.ts'

const [ALL, AUDIT, DYNAMIC] = ['TABLE stock', 'INSERT INTO audit VALUES (1)', 'INSERT INTO logged VALUES (1)']
const FAILING = 'SELECT 1 / 0'
const SAVE = 'INSERT INTO stock (free) VALUES (1)'
const PLACES = { branch: 'runs', aside: 'goes aside', asideIfFound: 'looks aside' }
const TIMEOUT_MS = 10_000
const WAITS = {
  'at once': 0,
  'after a pause': PAUSE_MS,
  'after a long pause': LONG_PAUSE_MS,
  'at the timeout': TIMEOUT_MS
}

/**
 * Sends each statement when the one before has ended, and tells what has become of the last.
 * @param script `a:` and `b:` send in a local transaction, which begins with its first line
 */
async function play(script: readonly string[], dialect: Dialect = 'postgres'): Promise<string> {
  const clock = new TestClock()
  const turns = new Turns(dialect, clock, TIMEOUT_MS, Error)
  const senders = new Map<string, Sender>()
  async function follow(running: Promise<unknown>): Promise<string> {
    let result: string | undefined
    running.then(String, ({ message }) => message).then((text) => (result = text))
    for (const [when, ms] of Object.entries(WAITS)) {
      clock.pass(ms)
      await rest(2)
      if (result) return `${result} ${when}`
    }
    return 'hangs'
  }
  let [last, warning] = ['', '']
  for (const line of script) {
    const [, name = '', sql = ''] = /^(?:(\w): )?(.*)/.exec(line)!
    if (name && !senders.has(name)) {
      senders.set(name, { protectsReads: false, hasSnapshot: false })
      await follow(turns.begin(senders.get(name)!))
    }
    const [sender, effects] = [senders.get(name), await effectsOf(sql)]
    const send = async (place: Place) =>
      sql === FAILING ? Promise.reject({ severity: 'ERROR', message: 'fails' }) : PLACES[place]
    const turn = {
      sender,
      effects,
      onLongWait: () => (warning = ', with a warning'),
      isLookUpByKey: () => isLookUpByKey(readSql(sql, dialect), effects)
    }
    if (sql === 'COMMIT' || sql === 'ROLLBACK') turns.end(sender!, sql === 'COMMIT')
    else last = await follow(turns.run({ ...turn, mayGoAside: () => effects.onlyReads }, send))
  }
  return last + warning
}

const SCRIPTS: Record<string, string[][]> = {
  'runs at once': [
    [take(1), ALL],
    [`a: ${take(1)}`, `a: ${ALL}`],
    [`a: ${take(1)}`, 'a: COMMIT', ALL],
    [`a: ${take(1)}`, AUDIT, AUDIT]
  ],
  'runs after a pause': [
    [`a: ${take(1)}`, AUDIT],
    [take(2), `a: ${take(1)}`, look(2)],
    ['a: SAVEPOINT s', `a: ${FAILING}`, 'a: ROLLBACK TO s', AUDIT]
  ],
  'runs after a long pause$': [
    [`a: ${AUDIT}`, `b: ${AUDIT}`],
    [`a: ${take(1)}`, ALL, AUDIT]
  ],
  'runs at the timeout, with a warning': [
    [`a: ${take(1)}`, take(2)],
    [`a: ${take(1)}`, `b: ${take(2)}`]
  ],
  'goes aside after a pause': [
    [`a: ${take(1)}`, ALL],
    [AUDIT, take(2), `a: ${take(1)}`, look(1)],
    [`a: ${DYNAMIC}`, ALL],
    [`a: ${FAILING}`, ALL],
    [`a: ${take(1)}`, 'a: ROLLBACK', `b: ${take(1)}`, ALL]
  ],
  'goes aside at once': [[`a: ${take(1)}`, `b: ${ALL}`]],
  'looks aside after a pause': [[`a: ${SAVE}`, 'a: COMMIT', `b: ${SAVE}`, look(1)]],
  'may also read earlier writes': [
    [SAVE, `a: ${SAVE}`, 'SELECT * FROM stock WHERE free = 1'],
    [SAVE, `a: ${SAVE}`, 'SELECT count(*) FROM stock WHERE id = 1'],
    [SAVE, `a: ${SAVE}`, 'SELECT 1 FROM stock WHERE id = 1 GROUP BY () HAVING count(*) = 0'],
    [`${SAVE} ON CONFLICT (id) DO UPDATE SET free = 2`, `a: ${SAVE}`, look(1)],
    ['REPLACE INTO stock VALUES (1, 1)', `a: ${SAVE}`, look(1)],
    ['a: DELETE FROM stock', `a: ${SAVE}`, 'a: COMMIT', `b: ${SAVE}`, look(1)],
    [DYNAMIC, `a: ${SAVE}`, look(1)],
    [take(2), `a: ${take(1)}`, ALL],
    [`a: ${take(1)}`, 'a: COMMIT', `b: ${take(1)}`, look(1)],
    [`a: ${DYNAMIC}`, 'a: COMMIT', `b: ${take(1)}`, ALL],
    [`a: ${AUDIT}`, `b: ${AUDIT}`, 'b: TABLE audit']
  ],
  'may write or lock the same rows': [[`a: ${take(1)}`, take(1)]],
  'cannot tell what the statement does': [[`a: ${take(1)}`, DYNAMIC]],
  'A local setting may affect': [
    ["a: SET LOCAL app.tenant = '1'", 'TABLE private'],
    ['a: DELETE FROM private', "b: SELECT set_config('app.tenant', '1', true)", 'b: TABLE private']
  ],
  'is not rolled back yet': [[`a: ${FAILING}`, AUDIT]]
}

test('a statement beside a local transaction runs, goes aside, or is refused with the reason', async (t) => {
  for (const [expected, scripts] of Object.entries(SCRIPTS))
    for (const script of scripts) t.regex(await play(script), new RegExp(expected), script.join('; '))
})

test('on MySQL, a read of another row goes aside too, unless the request has written before', async (t) => {
  t.is(await play([`a: ${take(1)}`, look(2)], 'mysql'), 'goes aside after a pause')
  t.is(await play([AUDIT, `a: ${take(1)}`, look(2)], 'mysql'), 'runs after a pause')
})

test('a local transaction that begins late does not hold up the one whose table it needs', async (t) => {
  const turns = new Turns('postgres', TestClock.automatic(), 10_000, Error)
  const sender = () => ({ protectsReads: false, hasSnapshot: false })
  const [holder, idle, late] = [sender(), sender(), sender()]
  const order: object[] = []
  const { effects } = readSql('SELECT * FROM stock FOR UPDATE', 'postgres')
  const lock = (one: typeof holder) => turns.run({ sender: one, effects }, async () => order.push(one))
  await turns.begin(holder)
  await lock(holder)
  await turns.begin(idle)
  await Promise.all([turns.begin(late).then(() => lock(late)), lock(holder).then(() => turns.end(holder, true))])
  t.is(order.indexOf(late), 2)
})

test('a parallel write stays out while a local transaction awaits a nested one', async (t) => {
  const turns = new Turns('postgres', TestClock.automatic(), TIMEOUT_MS, Error)
  const [effects, order] = [await effectsOf(AUDIT), [] as string[]]
  const insert = (name: string, sender?: Sender) => turns.run({ sender, effects }, async () => order.push(name))
  async function local(name: string, inside?: () => Promise<void>): Promise<void> {
    const sender = { protectsReads: false, hasSnapshot: false }
    await turns.begin(sender)
    await insert(name, sender).then(inside)
    order.push(`end of ${name}`)
    turns.end(sender, false)
  }
  await Promise.all([local('outer', () => local('nested')), insert('parallel')])
  t.deepEqual(order, ['outer', 'nested', 'end of nested', 'end of outer', 'parallel'])
})

test('a parallel read of its table waits for a local transaction, because a write may follow', async (t) => {
  for (const sql of [ALL, look(1), look(2)]) {
    const clock = new TestClock()
    const turns = new Turns('postgres', clock, TIMEOUT_MS, Error)
    const sender = { protectsReads: false, hasSnapshot: false }
    const [write, read] = [await effectsOf(take(1)), await effectsOf(sql)]
    let hasRun = false
    const begun = turns.begin(sender)
    const reading = turns.run({ sender: undefined, effects: read, mayGoAside: () => true }, async () => (hasRun = true))
    await begun.then(() => turns.run({ sender, effects: write }, async () => {}))
    clock.pass(LONG_PAUSE_MS)
    await rest(2)
    t.false(hasRun, sql)
    clock.pass(TIMEOUT_MS)
    t.true(await reading)
  }
})
