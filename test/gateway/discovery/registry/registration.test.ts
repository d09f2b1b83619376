// Staying registered while the registry fails, restarts and forgets, and leaving it in time.

import test from 'ava'
import { registeredFamily } from '../../../../gateway/clients/metrics.ts'
import { Registration } from '../../../../gateway/discovery/registry/registration.ts'
import { Registries } from '../../../../gateway/discovery/registry/registries.ts'
import type { Registry } from '../../../../gateway/discovery/registry/registry.ts'
import { parseRegistryUrl } from '../../../../gateway/discovery/registry/url.ts'
import { TestClock } from '../../../support/clock.ts'
import type { TestContext } from '../../../support/context.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { recordingLog } from '../../../support/log.ts'
import { ENTRY, HttpRegistry } from './http-registry.ts'

/** A registry in memory. `trouble` is the error with which it answers. */
function start(t: TestContext, trouble: string | null = null) {
  const state = { trouble, kept: 0, removed: 0 }
  const answer = () => {
    if (state.trouble !== null) throw new Error(state.trouble)
  }
  const registry: Registry = {
    period: 1,
    keep: async () => {
      state.kept++
      answer()
    },
    remove: async () => {
      answer()
      state.removed++
    }
  }
  const logger = recordingLog()
  const url = parseRegistryUrl('nacos://u:s%40cret@h')[0]!
  const clock = new TestClock()
  const registration = new Registration(url, logger, async () => () => registry, clock)
  t.teardown(() => registration.stop())
  registration.start(ENTRY)
  return { state, registration, clock, lines: logger.lines }
}

test('renews the entry until it stops, and then removes it', async (t) => {
  const { state, registration, clock, lines } = start(t)
  await clock.until(() => state.kept > 3)
  t.deepEqual(registration.health, { registry: 'nacos://h:8848', registered: true, trouble: null })
  await registration.stop()
  const { kept } = state
  t.is(state.removed, 1)
  t.false(registration.health.registered)
  await clock.advance(60_000)
  t.is(state.kept, kept, 'no further renewal')
  t.deepEqual(
    lines.map(({ text }) => text),
    ['registered in a service registry', 'left a service registry']
  )
})

test('a failure is logged once, without the password, and so is the recovery', async (t) => {
  const { state, registration, clock, lines } = start(t, 'no user u with s@cret or s%40cret')
  await clock.until(() => state.kept === 3)
  t.like(registration.health, { registered: false, trouble: 'no user u with … or …' })
  state.trouble = null
  await clock.until(() => registration.health.registered)
  t.is(registration.health.trouble, null)
  t.deepEqual(
    lines.map(({ level }) => level),
    ['warn', 'info']
  )
  t.notRegex(JSON.stringify(lines), /cret/)
})

test('one lost renewal is no failure, several are', async (t) => {
  const { state, registration, clock, lines } = start(t)
  await clock.until(() => registration.health.registered)
  state.trouble = 'busy'
  const { kept } = state
  await clock.until(() => state.kept === kept + 1)
  t.true(registration.health.registered)
  await clock.until(() => !registration.health.registered)
  t.is(lines.length, 2)
})

const registries = (port: number, clock?: TestClock) =>
  new Registries([`nacos://127.0.0.1:${port}`], recordingLog(), clock)

test('a registry that does not answer delays a stop by at most two seconds', async (t) => {
  const silent = await HttpRegistry.start(t, () => new Promise(() => {}))
  const clock = new TestClock()
  const all = registries(silent.port, clock)
  all.announce('10.0.0.21:8091', '10.0.0.21:7091')
  await eventually(() => silent.requests.length === 1)
  const start = clock.steady()
  await t.notThrowsAsync(clock.run(all.withdraw()))
  t.is(clock.steady() - start, 2_000)
})

test('a gateway that stops before it is ready does not register', async (t) => {
  const server = await HttpRegistry.start(t, () => ({ json: {} }))
  const all = registries(server.port)
  await all.withdraw()
  all.announce('10.0.0.21:8091', '10.0.0.21:7091')
  await turns()
  t.is(server.requests.length, 0)
})

test('a gateway that is announced twice registers once', async (t) => {
  const server = await HttpRegistry.start(t, () => ({ json: {} }))
  const all = registries(server.port)
  t.teardown(() => all.withdraw())
  for (const _ of [1, 2]) all.announce('10.0.0.21:8091', '10.0.0.21:7091')
  await eventually(() => all.health[0]!.registered)
  await all.withdraw()
  t.is(server.requests.filter(({ method }) => method === 'POST').length, 1)
})

test('the same registry twice counts once, and metrics name it without the login', async (t) => {
  const server = await HttpRegistry.start(t, () => ({ json: {} }))
  const url = `nacos://u:secret@127.0.0.1:${server.port}`
  const logger = recordingLog()
  const all = new Registries([url, url], logger)
  t.teardown(() => all.withdraw())
  const labels = { registry: `nacos://127.0.0.1:${server.port}` }
  t.deepEqual(registeredFamily(() => all.health).samples(), [{ labels, value: 0 }])
  all.announce('::1:8091', '::1:7091')
  await eventually(() => registeredFamily(() => all.health).samples()[0]!.value === 1)
  t.is(server.requests.find(({ query }) => query.ip)?.query.ip, '::1')
  t.like(logger.lines[0], { level: 'warn', fields: { address: '::1:8091' } }, 'other machines cannot reach it')
})

test('a gateway that takes clients again is registered again', async (t) => {
  const server = await HttpRegistry.start(t, () => ({ json: {} }))
  const all = registries(server.port)
  t.teardown(() => all.withdraw())
  const isRegistered = () => all.health.some(({ registered }) => registered)
  for (let round = 0; round < 2; round++) {
    await eventually(() => {
      all.announce('10.0.0.21:8091', '10.0.0.21:7091')
      return isRegistered()
    })
    all.pause()
    await t.notThrowsAsync(eventually(() => !isRegistered()))
  }
})
