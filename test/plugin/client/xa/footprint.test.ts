// Which statements an open local transaction keeps out of the request's connection.
import test from 'ava'
import { Footprint, type Sender } from '../../../../plugin/client/xa/footprint.ts'
import { MAX_KEYED_STATEMENTS } from '../../../../plugin/client/xa/used-rows.ts'
import { effectsOf, look, take } from './schema.ts'

const [ALL, NEW, AUDIT] = ['TABLE stock', 'INSERT INTO stock VALUES (3)', 'INSERT INTO audit VALUES (1)']
const UUID = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'

async function footprintOf(statements: string[], sender: Partial<Sender> = {}): Promise<Footprint> {
  const footprint = new Footprint({ protectsReads: false, hasSnapshot: false, ...sender })
  for (const sql of statements) footprint.noteOwn(await effectsOf(sql))
  return footprint
}

const CASES: { done: string[]; sender?: Partial<Sender>; excludes: string[]; lets: string[] }[] = [
  { done: [ALL], excludes: ['SELECT secret()'], lets: [ALL, take(1), NEW] },
  { done: [ALL], sender: { protectsReads: true }, excludes: [take(1), NEW], lets: [ALL, AUDIT] },
  { done: [take(1)], excludes: [ALL, 'TABLE shelf', look("'1'"), take(1)], lets: [look(2), take(2), NEW, AUDIT] },
  { done: [take(1), take(2)], excludes: [look(1), look(2)], lets: [look(3)] },
  { done: [take(1), ALL], excludes: [take(2), NEW], lets: [look(2)] },
  { done: [take("'Tea'")], excludes: [look("'TEA'"), look("'tea '"), look(1)], lets: [look("'milk'")] },
  {
    done: [take(`'${UUID}'`)],
    excludes: [look(`'${UUID.toUpperCase()}'`), look(`'${UUID.replaceAll('-', '')}'`)],
    lets: [look(`'${UUID.replace('a', '0')}'`)]
  },
  { done: ['UPDATE stock SET free = 0', take(1)], excludes: [look(2)], lets: [NEW] },
  { done: [NEW], excludes: [ALL, look(3)], lets: [NEW] },
  { done: [`${look(1)} FOR UPDATE`, 'TABLE audit'], excludes: [take(1), `${look(1)} FOR SHARE`, AUDIT], lets: [ALL] },
  { done: ['DELETE FROM orders WHERE id = 1'], excludes: ['TABLE lines', 'DELETE FROM orders WHERE id = 2'], lets: [] },
  { done: ['SELECT pg_advisory_xact_lock(1)'], excludes: ['SELECT pg_advisory_xact_lock(2)'], lets: [take(1)] },
  { done: ['INSERT INTO logged VALUES (1)'], excludes: [look(1), 'SHOW app.tenant'], lets: [AUDIT, 'SELECT 1'] },
  { done: ["SET LOCAL app.tenant = 'a'"], excludes: ['TABLE private', "SET app.tenant = 'b'"], lets: [ALL] },
  { done: ['SET LOCAL search_path = a'], excludes: [ALL, AUDIT], lets: [] },
  { done: ['SET LOCAL lock_timeout = 1'], excludes: [], lets: ['TABLE private'] }
]

test('a local transaction excludes what could see its work or get past its locks', async (t) => {
  for (const { done, sender, excludes, lets } of CASES) {
    const footprint = await footprintOf(done, sender)
    for (const sql of [...excludes, ...lets])
      t.is(footprint.excludes(await effectsOf(sql)), excludes.includes(sql), `${sql} beside ${done}`)
  }
})

test('after too many statements, their whole table counts', async (t) => {
  const [footprint, write, read] = [await footprintOf([]), await effectsOf(take(1)), await effectsOf(look(2))]
  for (let count = 0; count < MAX_KEYED_STATEMENTS; count++) footprint.noteOwn(write)
  t.false(footprint.excludes(read))
  footprint.noteOwn(write)
  t.true(footprint.excludes(read))
})

test("a snapshot is outdated by the others' writes since its first read", async (t) => {
  for (const [hasSnapshot, done, read, isOutdated] of [
    [true, 'TABLE audit', ALL, true],
    [true, 'TABLE audit', 'SELECT secret()', true],
    [true, 'TABLE audit', 'TABLE audit', false],
    [true, AUDIT, ALL, false],
    [false, 'TABLE audit', ALL, false]
  ] as const) {
    const footprint = await footprintOf([done], { hasSnapshot })
    footprint.noteOther(await effectsOf(take(1)))
    t.is(footprint.isOutdatedFor(await effectsOf(read)), isOutdated, `${hasSnapshot}: ${done}, ${read}`)
  }
})
