// Passwords: what people type, how often they may be wrong, and that nobody learns which users there are.
import test from 'ava'
import { Attempts, MAX_OF_ADDRESS, MAX_OF_USER, networkOf } from '../../../../plugin/security/access/attempts.ts'
import { hashPassword, isPassword, isPasswordHash } from '../../../../plugin/security/access/password-hash.ts'
import { MAX_WAITING, Passwords } from '../../../../plugin/security/access/passwords.ts'
import type { User } from '../../../../plugin/security/access/schema.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { PASSWORD, userOf } from '../access-files.ts'

const vera = userOf('Véra Müller: "ops"', 'viewer')

/** A wrong password, if one is accepted. Returns how long to wait otherwise. */
function guess(attempts: Attempts, user: string, address: string): number {
  const wait = attempts.waitOf(user, address)
  if (wait === 0) attempts.fail(user, address)
  return wait
}

/** Passwords with a clock that only the test moves. */
function open(users: readonly User[] = [vera]) {
  const clock = { ms: 0 }
  const passwords = new Passwords(
    () => users,
    () => clock.ms
  )
  return { clock, check: (name: string, password: string, at = '10.0.0.1') => passwords.check(name, password, at) }
}

slowTest('names and passwords may contain anything, in both Unicode forms', async (t) => {
  const { check } = open()
  t.like(await check(vera.name, PASSWORD), { user: vera })
  t.like(await check(vera.name.normalize('NFD'), PASSWORD.normalize('NFD')), { user: vera })
  t.true('wrong' in (await check(vera.name, `${PASSWORD} `)))
  t.true('wrong' in (await check(vera.name, '')))
  const long = ` ü:"'\t${'x'.repeat(1_000)}`
  const stored = await hashPassword(long)
  t.true(await isPassword(long.normalize('NFD'), stored))
  t.false(await isPassword(long.slice(0, -1), stored))
})

test('only what can be computed with little memory is taken for a password hash', (t) => {
  const [hash] = [vera.password]
  t.true(isPasswordHash(hash))
  for (const wrong of ['secret', '', hash.replace('ln=4', 'ln=30'), hash.replace('p=1', 'p=0'), `${hash}$x`])
    t.false(isPasswordHash(wrong), wrong)
  // scrypt itself allows no more for so small a block.
  t.true(isPasswordHash(hash.replace('ln=4,r=8', 'ln=15,r=1')))
  t.false(isPasswordHash(hash.replace('ln=4,r=8', 'ln=16,r=1')))
})

test('many clients with the same user log in at once, because the password is only computed once', async (t) => {
  const { check } = open()
  // More than may wait, and more than one address may try.
  const all = () => Promise.all(Array.from({ length: 500 }, () => check(vera.name, PASSWORD)))
  t.true((await all()).every((one) => 'user' in one))
  t.true((await all()).every((one) => 'user' in one))
})

test('many users with one address log in at once, because only wrong passwords count', async (t) => {
  const users = Array.from({ length: 3 * MAX_OF_ADDRESS }, (_, i) => userOf(`service ${i}`, 'viewer'))
  const { check } = open(users)
  const all = await Promise.all(users.map(({ name }) => check(name, PASSWORD)))
  t.deepEqual(
    all,
    users.map((user) => ({ user }))
  )
})

test('guesses at the same time are no way around the limit', async (t) => {
  const { check } = open()
  const all = await Promise.all(Array.from({ length: MAX_WAITING }, (_, i) => check(vera.name, `guess ${i}`)))
  t.is(all.filter((one) => 'wrong' in one).length, MAX_OF_ADDRESS)
})

test('one address has few attempts, and others go on', async (t) => {
  const attempts = new Attempts(() => 0)
  for (let i = 0; i < MAX_OF_ADDRESS; i++) t.is(guess(attempts, `user ${i}`, '10.0.0.1'), 0)
  t.is(guess(attempts, 'vera', '10.0.0.1'), 60_000)
  t.is(guess(attempts, 'vera', '10.0.0.2'), 0)
  const { clock, check } = open()
  await Promise.all(Array.from({ length: MAX_OF_ADDRESS }, (_, i) => check(vera.name, `guess ${i}`)))
  t.deepEqual(await check(vera.name, PASSWORD), { wait: 60_000 })
  t.like(await check(vera.name, PASSWORD, '10.0.0.2'), { user: vera })
  clock.ms = 60_000
  t.like(await check(vera.name, PASSWORD), { user: vera })
})

test('whoever guesses from many addresses does not keep the user out', (t) => {
  let now = 0
  const attempts = new Attempts(() => now)
  attempts.know('vera', '10.0.0.1')
  const guesses = Array.from({ length: MAX_OF_USER + 10 }, (_, i) => guess(attempts, 'vera', `10.1.0.${i}`))
  t.is(guesses.filter((wait) => wait === 0).length, MAX_OF_USER)
  t.is(guess(attempts, 'vera', '10.0.0.1'), 0, 'the usual address goes on')
  t.true(guess(attempts, 'vera', '10.0.0.9') > 0)
  now = 60_000
  t.is(guess(attempts, 'vera', '10.0.0.9'), 0, 'others wait for a minute at most')
})

test('addresses that one customer has count together', (t) => {
  t.is(networkOf('::ffff:10.0.0.1'), '10.0.0.1')
  t.is(networkOf('2001:db8:1:2:3:4:5:6'), networkOf('2001:db8:1:2::9'))
  t.not(networkOf('2001:db8:1:2::9'), networkOf('2001:db8:1:3::9'))
  t.is(networkOf('2001:db8::1'), networkOf('2001:db8::2'))
})

test('passwords of unknown users are computed as well, and a flood of logins is refused before it takes memory', async (t) => {
  const { check } = open()
  const waiting = Array.from({ length: MAX_WAITING }, (_, i) => check(`user ${i}`, 'a guess', `10.0.2.${i}`))
  t.deepEqual(await check('one more', 'a guess'), { wait: 5_000 })
  t.true((await Promise.all(waiting)).every((one) => 'wrong' in one))
  t.like(await check(vera.name, PASSWORD), { user: vera })
})

test('a remembered password cannot be guessed while other logins wait', async (t) => {
  const { check } = open()
  t.like(await check(vera.name, PASSWORD, '10.0.0.2'), { user: vera })
  // None of these has been computed when the right one arrives, and most never are.
  const guesses = Array.from({ length: 2 * MAX_WAITING }, (_, i) => check(vera.name, `guess ${i}`))
  const [last, usual] = [check(vera.name, PASSWORD), check(vera.name, PASSWORD, '10.0.0.2')]
  t.true('wait' in (await last))
  t.like(await usual, { user: vera }, 'the user does not wait behind them')
  await Promise.all(guesses)
})

test('equal logins at the same time count for each of their addresses', async (t) => {
  const { check } = open()
  await Promise.all(Array.from({ length: MAX_OF_ADDRESS }, (_, i) => check(vera.name, `guess ${i}`)))
  const all = await Promise.all([2, 1, 3].map((host) => check(vera.name, PASSWORD, `10.0.0.${host}`)))
  t.deepEqual(all, [{ user: vera }, { wait: 60_000 }, { user: vera }])
  await Promise.all(Array.from({ length: MAX_OF_USER }, (_, i) => check(vera.name, `guess ${i}`, `10.1.0.${i}`)))
  t.like(await check(vera.name, PASSWORD, '10.0.0.3'), { user: vera }, 'the address is known')
})

test('a remembered password ends when it is changed', async (t) => {
  const users = [vera]
  const { check } = open(users)
  t.like(await check(vera.name, PASSWORD), { user: vera })
  users[0] = { ...vera, password: vera.password.replace(/.{4}$/, 'AAAA') }
  t.true('wrong' in (await check(vera.name, PASSWORD)))
})

test('the usual address of a user has few attempts too', (t) => {
  const attempts = new Attempts(() => 0)
  attempts.know('vera', '10.0.0.1')
  for (let i = 0; i < MAX_OF_ADDRESS; i++) t.is(guess(attempts, 'vera', '10.0.0.1'), 0)
  t.is(guess(attempts, 'vera', '10.0.0.1'), 60_000)
})
