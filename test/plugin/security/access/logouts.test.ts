// A logout ends its login and no other, whatever the store does.
import test from 'ava'
import { EndedLogins, MAX_LOGOUTS } from '../../../../plugin/security/access/ended-logins.ts'
import { Identities, UNSURE } from '../../../../plugin/security/access/identity.ts'
import type { Claims } from '../../../../plugin/security/access/jwt.ts'
import { loginIdOf, SESSION_MS } from '../../../../plugin/security/access/sessions.ts'
import { type LogoutStore, SharedLogouts, STORE_MS } from '../../../../plugin/security/access/shared-logouts.ts'
import { startApp } from '../../../support/app.ts'
import { TestClock } from '../../../support/clock.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { accessFile, RULES } from '../access-files.ts'
import { logIn, logOut, statusWith } from './cookie-login.ts'

const NOTHING_MISSED = { processes: [], store: false }

/** Processes that share a store, and do not know each other. */
function world() {
  const clock = new TestClock()
  const state = { note: null as Buffer | null, mode: 'up' as 'up' | 'down' | 'hangs', calls: 0 }
  const call = async () => {
    state.calls++
    if (state.mode === 'down') throw new Error('the store is down')
    if (state.mode === 'hangs') await new Promise(() => {})
  }
  const store: LogoutStore = {
    get: () => call().then(() => state.note),
    set: (_key, value) => call().then(() => void (state.note = Buffer.from(value)))
  }
  const start = () => {
    const logouts = new SharedLogouts('default', clock)
    logouts.follow({ store })()
    return logouts
  }
  return { clock, state, start, later: clock.now() / 1_000 + 100 }
}

const logoutsOf = (count: number, id: (i: number) => string) =>
  Array.from({ length: count }, (_, i) => [id(i), i + 1] as const)

test('a full list ends the earliest logins of the user who has filled it, and forgets no logout', (t) => {
  const ended = new EndedLogins(() => 0)
  const all = [...logoutsOf(2, (i) => `ann.${i}`), ...logoutsOf(3 * MAX_LOGOUTS, (i) => `bob.${i}`)]
  ended.add(all.slice(0, MAX_LOGOUTS))
  t.false(ended.has('bob.other', 1))
  ended.add(all.slice(MAX_LOGOUTS, MAX_LOGOUTS + 1))
  t.deepEqual([ended.has('bob.other', 2), ended.has('bob.other', 3)], [true, false])
  ended.add([...all, ['eve.0', 1]])
  t.is(ended.list.length, MAX_LOGOUTS)
  t.true(all.every((one) => ended.has(...one)) && ended.has('eve.0', 1))
  t.false(['ann', 'eve', 'kim'].some((user) => ended.has(`${user}.other`, 1)))
  t.deepEqual(ended.missingIn(ended.list), [])
})

test('a list that is full of different users ends the earliest logins of all', (t) => {
  const ended = new EndedLogins(() => 0)
  const all = logoutsOf(MAX_LOGOUTS + 2, (i) => `user ${i}.login`)
  for (const some of [all.slice(0, -1), all]) ended.add(some)
  t.is(ended.list.length, MAX_LOGOUTS)
  t.true(all.every((one) => ended.has(...one)))
  t.deepEqual([ended.has('ann.other', 3), ended.has('ann.other', 4)], [true, false])
})

test('logouts count against one credential, whatever name its holder gives', (t) => {
  const userOf = (claims: Claims) => loginIdOf('a.b.c', claims).split('.')[0]
  t.is(userOf({ via: 'key', sub: 'ann' }), userOf({ via: 'key', sub: 'bob' }))
  const kinds = [{}, { sub: 'bob' }, { groups: [] }, { via: 'token' }, { via: 'client' }, { via: 'key' }]
  t.is(new Set(kinds.map((kind) => userOf({ sub: 'ann', ...kind }))).size, kinds.length)
})

test('an entry goes when its login has expired', (t) => {
  const ended = new EndedLogins(() => 5_000)
  ended.add(Object.entries({ a: 4, b: 6 }))
  t.deepEqual(ended.list, [['b', 6]])
})

test('a write that another has overwritten is repeated', async (t) => {
  const { start, later } = world()
  const [a, b] = [start(), start()]
  await Promise.all([a.end([['a', later]]), b.end([['b', later]])])
  for (const one of [a, b]) await one.sync()
  const next = start()
  t.true(await next.knowsSince(0))
  t.deepEqual([next.has('a', later), next.has('b', later), next.has('c', later)], [true, true, false])
})

test('a logout is stored although a merge was already writing', async (t) => {
  const { start, later, state } = world()
  const one = start()
  const first = one.end([['a', later]])
  while (state.calls < 2) await null
  t.deepEqual(await one.end([['b', later]]), NOTHING_MISSED)
  t.deepEqual(JSON.parse(String(state.note)), Object.entries({ a: later, b: later }))
  await first
})

test('a logout that misses the store says so, counts here, and is stored later', async (t) => {
  const { start, later, state } = world()
  const one = start()
  state.mode = 'down'
  t.deepEqual(await one.end([['a', later]]), { processes: [], store: true })
  t.true(one.has('a', later))
  state.mode = 'up'
  await one.sync()
  t.deepEqual(JSON.parse(String(state.note)), [['a', later]])
})

test('a store that hangs holds up neither a logout nor a request for long', async (t) => {
  const { start, later, state, clock } = world()
  const one = start()
  state.mode = 'hangs'
  const answers = Promise.all([one.end([['a', later]]), one.knowsSince(0)])
  await clock.advance(STORE_MS)
  t.deepEqual(await answers, [{ processes: [], store: true }, false])
})

test('only a login from before the start waits for the store, and only until its first answer', async (t) => {
  const { start, state, clock } = world()
  const one = start()
  state.mode = 'down'
  t.deepEqual([await one.knowsSince(clock.now() - 1), await one.knowsSince(clock.now())], [false, true])
  state.mode = 'up'
  t.true(await one.knowsSince(0))
  Object.assign(state, { mode: 'down', calls: 0 })
  t.true(await one.knowsSince(0))
  t.is(state.calls, 0)
})

test('a cookie from before the start is neither accepted nor refused until the store answers', async (t) => {
  const { start, state, clock } = world()
  clock.today = Date.now() + 60_000
  const identities = new Identities(() => RULES, { accepted: ['key'], areComplete: true }, start(), 'default')
  const find = async (more: object) => {
    const token = await identities.sessions.issue('session', { ...identities.claimsOf(RULES.users[0]!), ...more })
    return identities.find({ headers: { cookie: `seata_session=${token}` } } as never)
  }
  state.mode = 'down'
  t.is(await find({}), UNSURE)
  t.like(await find({ via: 'client' }), { name: 'vera' })
  state.mode = 'up'
  t.like(await find({}), { name: 'vera' })
})

test('a damaged list ends all logins so far, and is replaced', async (t) => {
  for (const damaged of ['[["a",', '{}', '[1]']) {
    const { start, state, clock } = world()
    state.note = Buffer.from(damaged)
    const newest = (clock.now() + SESSION_MS) / 1_000
    await start().sync()
    clock.today += 60_000
    const next = start()
    await next.sync()
    t.deepEqual([next.has('any', newest), next.has('any', newest + 1)], [true, false])
  }
})

test('another process cannot end the logins of the far future', async (t) => {
  const { start, later } = world()
  const taken = await start().take(Object.entries({ '*': 2 ** 40, a: later }))
  t.deepEqual(taken, { logouts: [['a', later]], isStored: true })
})

slowTest('a copy of the cookie is worthless in any spelling, also after a restart', async (t) => {
  const options = {
    kv: `sqlite:${temporaryDirectory(t)}`,
    access: accessFile(t),
    clusterKey: 'a key of the cluster, long enough to count',
    routesAddress: '127.0.0.1:0'
  }
  const { app } = await startApp(t, options)
  const url = app.seata.routesUrl
  const [ended, kept] = await Promise.all([logIn(url), logIn(url)])
  // The last character of a signature has two spare bits.
  const respelled = ended.slice(0, -1) + String.fromCharCode(ended.charCodeAt(ended.length - 1) + 1)
  const statuses = (at: string) => Promise.all([ended, respelled, kept].map((cookie) => statusWith(at, cookie)))
  t.deepEqual(await statuses(url), [200, 200, 200])
  t.deepEqual(await logOut(url, ended), {})
  t.deepEqual(await statuses(url), [401, 401, 200])
  const asToken = { authorization: `Bearer ${ended.split('=')[1]}` }
  t.is((await fetch(`${url}/api/v1/overview`, { headers: asToken })).status, 401)
  await app.close()
  t.deepEqual(await statuses((await startApp(t, options)).app.seata.routesUrl), [401, 401, 200])
})
