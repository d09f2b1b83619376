// TCC actions and saga steps without a fence: what is declared, their input, and their types. Those with a fence are in action-cases.ts.
import test, { type ExecutionContext } from 'ava'
import type mysqlCallbacks from 'mysql2'
import type mysql from 'mysql2/promise'
import type pg from 'pg'
import { MAX_DATA_BYTES } from '../../../../plugin/client/branches/input.ts'
import { type AfterJson, type ClientOf, fenceSql, NeedsOperator } from '../../../../plugin/client/index.ts'
import { startApp } from '../../../support/app.ts'
import { runCommand } from '../../../support/command.ts'
import { eventually } from '../../../support/eventually.ts'
import { startClient } from '../../../support/node-client.ts'
import { scripted } from '../scripted-server.ts'

const nothing = () => {}
const HANDLERS = { fence: false, prepare: nothing, commit: nothing, rollback: nothing } as const

async function start(t: ExecutionContext) {
  const { port } = await startApp(t, { routes: 'none', retryPeriod: 10 })
  return (await startClient(t, port)).api
}

test('phase two gets the input as it was at the call, after JSON, with the same key and outside any transaction', async (t) => {
  const seata = await start(t)
  const seen: unknown[] = []
  const keys: string[] = []
  const book = seata.tcc('book', {
    fence: false,
    prepare(input: { day: Date; guests: string[] }, { key, xid }) {
      keys.push(key)
      t.is(xid, seata.current()!.xid)
      return input.guests.push('changed later')
    },
    commit(input, { key }) {
      keys.push(key)
      seen.push(input.day.toUpperCase(), input.guests, seata.current())
    },
    rollback: () => t.fail()
  })
  const count: number = await seata.transaction({}, () => book({ day: new Date(0), guests: ['李'] }))
  t.is(count, 2)
  t.deepEqual(seen, ['1970-01-01T00:00:00.000Z', ['李'], undefined])
  await seata.transaction({}, () => book({ day: new Date(0), guests: [] }))
  t.deepEqual([keys[1], keys[3], new Set(keys).size], [keys[0], keys[2], 2])
})

test('both phases get the input as it was at the call, although the caller reuses it', async (t) => {
  const seata = await start(t)
  class Line {
    count = 0
  }
  const [prepared, committed]: [unknown[], unknown[]] = [[], []]
  const action = seata.tcc('a', {
    ...HANDLERS,
    prepare: (input: unknown) => prepared.push(input),
    commit: (input) => committed.push(input)
  })
  const inputOf = (n: number) => ({
    n,
    list: [{ n }],
    day: new Date(n),
    bytes: Buffer.of(n),
    line: Object.assign(new Line(), { count: n })
  })
  await seata.transaction({}, () => {
    const input = inputOf(0)
    for (const n of [1, 2, 3]) {
      input.n = input.list[0]!.n = input.bytes[0] = input.line.count = input.day.setTime(n)
      void action(input)
    }
  })
  const expected = [1, 2, 3].map(inputOf)
  const sorted = (inputs: any[]) => inputs.toSorted((a, b) => a.n - b.n)
  t.deepEqual(sorted(prepared), expected)
  t.deepEqual(sorted(committed), JSON.parse(JSON.stringify(expected)))
})

test('phase one gets what JSON hides, and no changed object that cannot be copied', async (t) => {
  const seata = await start(t)
  class Money {
    #cents = 5
    add = (cents: number) => (this.#cents += cents)
    toJSON = () => this.#cents
  }
  class Card {
    readonly #number = '4242'
    get number() {
      return this.#number
    }
  }
  const seen: unknown[] = []
  const action = seata.tcc('a', {
    ...HANDLERS,
    prepare: ({ price, card, pin }: any) => seen.push([price.add(0), card.number, pin])
  })
  const input = Object.defineProperty({ price: new Money(), card: new Card() }, 'pin', { value: 1 })
  await seata.transaction({}, () => action(input))
  await t.throwsAsync(
    seata.transaction({}, () => Promise.all([action(input), input.price.add(1)])),
    { code: 'SEATA_INPUT_INVALID', message: /has changed since the call/ }
  )
  t.deepEqual(seen, [[5, '4242', 1]])
})

test('a definition counts as it was at its declaration', async (t) => {
  const seata = await start(t)
  const calls: string[] = []
  const definition = { ...HANDLERS }
  const actions = ['a', 'b'].map((name) =>
    seata.tcc(name, Object.assign(definition, { commit: () => calls.push(name) }))
  )
  for (const action of actions) await seata.transaction({}, () => action())
  t.deepEqual(calls, ['a', 'b'])
})

test('steps are compensated in reverse order, and only after a rollback', async (t) => {
  const seata = await start(t)
  const undone: number[] = []
  const step = seata.step('step', { fence: false, run: (n: number) => n, compensate: (n) => undone.push(n) })
  await seata.transaction({}, () => step(0))
  const failing = seata.transaction({}, async () => {
    for (const n of [1, 2, 3]) await step(n)
    throw new Error('no')
  })
  await t.throwsAsync(failing, { message: 'no' })
  t.deepEqual(undone, [3, 2, 1])
})

test('without a fence, a caught failure of prepare rolls the transaction back', async (t) => {
  const seata = await start(t)
  const cause = new Error('no')
  let rollbacks = 0
  const action = seata.tcc('a', { ...HANDLERS, prepare: () => Promise.reject(cause), rollback: () => rollbacks++ })
  const error = await t.throwsAsync(
    seata.transaction({}, () => action().catch(nothing)),
    { code: 'SEATA_ROLLED_BACK' }
  )
  t.deepEqual([error.cause, rollbacks], [cause, 1])
})

test('the commit waits for a prepare that nobody awaits', async (t) => {
  const seata = await start(t)
  const calls: string[] = []
  const action = seata.tcc('a', {
    ...HANDLERS,
    prepare: () => calls.push('prepare'),
    commit: () => calls.push('commit')
  })
  await seata.transaction({}, () => void action())
  t.deepEqual(calls, ['prepare', 'commit'])
})

test('phase two is repeated after an error, but not after NeedsOperator', async (t) => {
  const seata = await start(t)
  let attempts = 0
  const flaky = seata.tcc('flaky', { ...HANDLERS, commit: () => ++attempts < 3 && Promise.reject(new Error('later')) })
  await seata.transaction({}, () => flaky())
  await eventually(() => attempts === 3)
  const broken = seata.tcc('broken', { ...HANDLERS, commit: () => Promise.reject(new NeedsOperator('never')) })
  const error = await t.throwsAsync(seata.transaction({}, () => broken()))
  t.like(error, { code: 'SEATA_NEEDS_OPERATOR', outcome: 'committed' })
})

test('an action never runs outside a transaction, or in one that has ended', async (t) => {
  const seata = await start(t)
  const action = seata.tcc('a', { ...HANDLERS, prepare: () => t.fail() })
  await t.throwsAsync(action(), { code: 'SEATA_NO_TRANSACTION' })
  const xid = await seata.transaction({}, async (transaction) => {
    await transaction.commit()
    await t.throwsAsync(action(), { code: 'SEATA_TRANSACTION_ENDED' })
    return transaction.xid
  })
  await t.throwsAsync(
    seata.join(xid, () => action()),
    { code: 'SEATA_TRANSACTION_ENDED' }
  )
})

test('a prepare does not start if the transaction was rolled back during the registration', async (t) => {
  const { api, server, clock } = await scripted(t)
  const action = api.tcc('stock', { ...HANDLERS, prepare: () => t.fail() })
  const controller = new AbortController()
  server.script.BranchRegister = () => {
    controller.abort()
    return {}
  }
  let called!: Promise<unknown>
  const result = api.transaction({ signal: controller.signal }, () => (called = action()))
  await t.throwsAsync(clock.run(result))
  await t.throwsAsync(called, { code: 'SEATA_TRANSACTION_ENDED' })
})

test('input that JSON would lose, or that is too large, is refused before a branch exists', async (t) => {
  const seata = await start(t)
  const committed: unknown[] = []
  const action = seata.tcc('a', {
    ...HANDLERS,
    prepare: (_input: unknown) => {},
    commit: (input) => committed.push(input)
  })
  const circle: unknown[] = []
  circle.push(circle)
  const longest = 'x'.repeat(MAX_DATA_BYTES - '{"actionContext":{"actionName":"a","input":""}}'.length)
  await seata.transaction({}, async ({ xid }) => {
    for (const input of [
      1n,
      { price: Number.NaN },
      [new Map()],
      new Set(),
      circle,
      `${longest}x`,
      `${longest.slice(1)}é`
    ])
      t.like(await t.throwsAsync(action(input)), { code: 'SEATA_INPUT_INVALID', xid })
    await action(longest)
  })
  t.deepEqual(committed, [longest])
})

test('mistakes in a declaration are named', async (t) => {
  const seata = await start(t)
  const refused = (name: unknown, definition: unknown, message: RegExp) =>
    t.throws(() => seata.tcc(name as string, definition as never), { code: 'SEATA_OPTION_INVALID', message })
  for (const name of ['', 'a,b', 'a b', 'a\0', 'x'.repeat(65), undefined]) refused(name, HANDLERS, /1 to 64 characters/)
  seata.tcc('库'.repeat(64), { ...HANDLERS, retention: 3_600_000 })
  refused('库'.repeat(64), HANDLERS, /only once/)
  refused('a', undefined, /definition of a must be an object/)
  refused('a', { ...HANDLERS, rollback: undefined }, /rollback of a must be a function/)
  for (const fence of [undefined, true, null, {}, { pool: null }])
    refused('a', { ...HANDLERS, fence }, /a pool of pg or mysql2, or false/)
  refused('a', { ...HANDLERS, effect: 'external' }, /effect is unknown/)
  refused('a', { ...HANDLERS, effects: 'outside' }, /'local' if .* 'external' otherwise/)
  refused('a', { ...HANDLERS, retention: 3_599_999 }, /from one hour/)
})

test('fence-sql prints what fenceSql returns', async (t) => {
  for (const database of ['postgres', 'mysql'] as const)
    t.is((await runCommand(['fence-sql', database])).join('\n'), fenceSql(database))
  for (const wrong of [[], ['oracle'], ['constructor']])
    await t.throwsAsync(runCommand(['fence-sql', ...wrong]), {
      code: 'SEATA_OPTION_INVALID',
      message: /postgres or mysql/
    })
})

type Same<A, B> = [A, B] extends [B, A] ? true : false
type Order = { at: Date; lines: { n: number; note?: string }[]; pair: [1, undefined]; total(): number; id: bigint }

/** The type check fails if one of these is false. */
export const TYPES: [
  Same<AfterJson<Order>, { at: string; lines: { n: number; note?: string }[]; pair: [1, null]; id: never }>,
  Same<ClientOf<pg.Pool>, pg.PoolClient>,
  Same<ClientOf<mysql.Pool>, mysql.PoolConnection>,
  Same<ClientOf<mysqlCallbacks.Pool>, mysql.PoolConnection>,
  Same<ClientOf<false>, undefined>
] = [true, true, true, true, true]
