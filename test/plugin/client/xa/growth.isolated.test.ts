// Ten times the work of a request may cost ten times as much, and not a hundred times. These tests count steps.
import { mock } from 'node:test'
import test, { type ExecutionContext } from 'ava'
import { readSql } from '../../../../plugin/client/databases/sql/sql.ts'
import { SeataError } from '../../../../plugin/client/index.ts'
import { Loan, noteFailure } from '../../../../plugin/client/wrapping/loan.ts'
import { Catalog, type Definition } from '../../../../plugin/client/xa/catalog.ts'
import { SessionState } from '../../../../plugin/client/xa/session-state.ts'
import { PAUSE_MS, Turns } from '../../../../plugin/client/xa/turns.ts'
import { TestClock } from '../../../support/clock.ts'
import { effectsOf, take } from './schema.ts'

const AUDIT = 'INSERT INTO audit VALUES (1)'
const newSender = () => ({ protectsReads: false, hasSnapshot: false })

async function assertLinear(t: ExecutionContext, stepsFor: (size: number) => Promise<number> | number) {
  const [small, large] = [await stepsFor(20), await stepsFor(200)]
  t.true(small >= 20 && large < 12 * small, `${small} and ${large} steps`)
}

/** Counts the look-ups in maps, and the entries that iterations of maps visit. The work must not wait for I/O. */
async function stepsOnMaps(work: () => unknown): Promise<number> {
  const { get, [Symbol.iterator]: entries } = Map.prototype
  let steps = 0
  Object.assign(Map.prototype, {
    get(this: Map<unknown, unknown>, key: unknown) {
      steps++
      return get.call(this, key)
    },
    [Symbol.iterator](this: Map<unknown, unknown>) {
      steps += this.size
      return entries.call(this)
    }
  })
  try {
    await work()
  } finally {
    Object.assign(Map.prototype, { get, [Symbol.iterator]: entries })
  }
  return steps
}

test.serial('a key that cascades through a whole schema', (t) =>
  assertLinear(t, async (size) => {
    const cascade = (i: number): Definition[] => [
      ['change', `t${i}.id`, `UPDATE t${i + 1} SET t${i}_id = 1`],
      ['change', `t${i}.unused`, 'DELETE FROM never']
    ]
    const catalog = new Catalog('postgres', async () => Array.from({ length: size }, (_, i) => cascade(i)).flat())
    const expand = () => catalog.effectsOf(readSql('UPDATE t0 SET id = 2', 'postgres'))
    t.is((await expand()).changes.size, size + 1)
    return stepsOnMaps(expand)
  })
)

test('a column that is assigned only after its table has changed still runs its cascade', async (t) => {
  const catalog = new Catalog('postgres', async () => [
    ['change', 'a.b.late', 'DELETE FROM found'],
    ['change', 'a.b', 'UPDATE c SET late = 1']
  ])
  const { changes } = await catalog.effectsOf(readSql('UPDATE "a.b" SET x = 1', 'postgres'))
  t.deepEqual([...changes], ['a.b', 'c', 'found'])
})

test.serial('the connections of one request', (t) =>
  assertLinear(t, (size) => {
    const [session, sql] = [new SessionState(), readSql(AUDIT, 'postgres')]
    const users = Array.from({ length: size }, () => ({}))
    for (const user of users) session.admit(user, sql, sql.effects)
    return stepsOnMaps(() => {
      for (const user of users) session.mustWait(user, sql.effects, false) || session.admit(user, sql, sql.effects)
    })
  })
)

/** A turn that counts how often it is looked at. */
async function countedTurns() {
  const clock = new TestClock()
  const turns = new Turns('postgres', clock, 10_000, Error)
  let looks = 0
  async function send(sql: string, sender?: ReturnType<typeof newSender>) {
    const effects = new Proxy(await effectsOf(sql), {
      get(target, name) {
        looks++
        return Reflect.get(target, name)
      }
    })
    return turns.run({ sender, effects }, async () => {})
  }
  return { clock, turns, send, looks: () => looks }
}

test.serial('parallel local transactions, and statements that wait for them', (t) =>
  assertLinear(t, async (size) => {
    const { turns, send, looks } = await countedTurns()
    async function local(): Promise<void> {
      const sender = newSender()
      await turns.begin(sender)
      for (const sql of [take(1), AUDIT]) await send(sql, sender)
      turns.end(sender, true)
    }
    await Promise.all([...Array.from({ length: size }, local), ...Array.from({ length: size }, () => send(take(1)))])
    return looks()
  })
)

test.serial('statements that wait for a local transaction which has paused', (t) =>
  assertLinear(t, async (size) => {
    const { clock, turns, send, looks } = await countedTurns()
    const sender = newSender()
    await turns.begin(sender)
    await send(take(1), sender)
    const blocked = Array.from({ length: size }, () => send(take(1)))
    await send(AUDIT, sender)
    clock.pass(PAUSE_MS)
    for (let i = 0; i < size; i++) await send(AUDIT, sender).then(() => send('INSERT INTO log VALUES (1)'))
    turns.end(sender, true)
    await Promise.all(blocked)
    return looks()
  })
)

test.serial('a timeout that refuses the statements of all connections', (t) =>
  assertLinear(t, (size) => {
    const transaction: any = { whenWorkIsOver: async () => false }
    const mode: any = { current: () => Object.assign(transaction, { outermost: transaction }) }
    const notes = mock.method(Loan.prototype, 'noteRefusal').mock
    for (let i = 0; i < size; i++) new Loan({} as never, mode, 'postgres', () => {}).lend()
    for (const code of ['SEATA_LOCK_CONFLICT', 'SEATA_TRANSACTION_ENDED'] as const)
      for (let i = 0; i < size; i++) noteFailure(transaction, new SeataError(code, ''))
    notes.restore()
    t.is(notes.callCount(), 2 * size)
    return notes.callCount()
  })
)
