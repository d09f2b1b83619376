// The cluster key: a link opens only if both ends have the same key, and nothing that is sent reveals the key.

import test from 'ava'
import type { AuditRecord } from '../../../tc-core/base/audit.ts'
import { type Runtime, systemRuntime } from '../../../tc-core/base/runtime.ts'
import { DialledLink } from '../../../tc-core/link/link-dial.ts'
import { LinkRole } from '../../../tc-core/link/link-frames.ts'
import { LinkKey } from '../../../tc-core/link/link-key.ts'
import { type LinkEnd, LinkServer } from '../../../tc-core/link/link-server.ts'
import { Protocol } from '../../../tc-core/link/protocol.ts'
import { TestClock } from '../../support/clock.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'

/** A listening end and a dialling end, each with its key, and another one that it accepts. */
async function pair(
  t: TestContext,
  listens: string,
  dials: string,
  accepts: { listener?: string; dialler?: string } = {},
  runtime: Runtime = systemRuntime
) {
  const warned: string[] = []
  const refused: AuditRecord[] = []
  const logger = {
    ...{ debug: () => {}, info: () => {}, error: () => {} },
    warn: (fields: object, text: string) => void warned.push(`${text}: ${(fields as { reason: string }).reason}`)
  }
  let taken = 0
  const end = (): LinkEnd => {
    taken++
    return { frame: () => {}, closed: () => {} }
  }
  const server = new LinkServer({
    ...{ cluster: 'test', name: 'n1', writer: 1n, key: listens, protocol: new Protocol(), logger },
    ...{ runtime, gateway: end, node: end, isMember: () => false },
    ...{ acceptedKey: accepts.listener ?? '', audit: { record: (what) => void refused.push(what) } }
  })
  const { port } = await server.listen('127.0.0.1', 0)
  let ups = 0
  const foreign: string[] = []
  const own = {
    cluster: 'test',
    name: 'g1',
    writer: 2n,
    key: dials,
    acceptedKey: accepts.dialler ?? '',
    protocol: new Protocol()
  }
  const identity = { role: LinkRole.Gateway, ...own }
  const link = new DialledLink(`127.0.0.1:${port}`, identity, runtime, {
    up: () => void ups++,
    frame: () => {},
    down: () => {},
    refused: () => {},
    foreign: (reason) => void foreign.push(reason)
  })
  t.teardown(() => {
    link.close()
    server.close()
  })
  return { link, warned, refused, foreign, ups: () => ups, taken: () => taken }
}

test('two ends with the same key can link, and so can two without a key', async (t) => {
  for (const key of ['a secret', '']) {
    const { link, ups, taken, foreign } = await pair(t, key, key)
    await eventually(() => link.isUp && taken() === 1)
    t.is(ups(), 1)
    t.deepEqual(foreign, [])
  }
})

for (const [listens, dials, reason] of [
  ['a secret', 'another', /it has another cluster key/],
  ['a secret', '', /it asks for a cluster key, and there is none here|it has no cluster key/],
  ['', 'a secret', /it has no cluster key|it asks for a cluster key, and there is none here/]
] as const) {
  test(`a link between "${listens}" and "${dials}" is closed, and both sides say why`, async (t) => {
    const clock = new TestClock()
    const { link, warned, refused, foreign, ups, taken } = await pair(t, listens, dials, {}, clock)
    await eventually(() => foreign.length > 0 && warned.length > 0)
    await clock.until(() => warned.length > 2, 'further attempts')
    t.regex(foreign[0]!, reason)
    t.true(
      warned.some((line) => reason.test(line)),
      warned.join()
    )
    t.true(warned.every((line) => line.startsWith('a link was closed before it was up: ')))
    t.false(link.isUp)
    t.is(ups(), 0)
    t.is(taken(), 0)
    t.like(refused[0], { result: 'refused', action: 'link', subject: 'n1', who: 'g1' })
    t.regex(refused[0]!.reason, reason)
    t.regex(refused[0]!.from, /^127\.0\.0\.1:\d+$/)
  })
}

test('while the key is changed, the old and the new one can be used on both sides', async (t) => {
  for (const [listens, dials, accepts] of [
    ['old', 'old', { listener: 'new' }],
    ['old', 'new', { listener: 'new', dialler: 'old' }],
    ['new', 'old', { listener: 'old', dialler: 'new' }],
    ['new', 'new', { dialler: 'old' }]
  ] as const) {
    const { link, taken, foreign } = await pair(t, listens, dials, accepts)
    await eventually(() => link.isUp && taken() === 1, `a link from ${dials} to ${listens}`)
    t.deepEqual(foreign, [])
  }
})

test('who knows the key of the other side can link, whatever the own one is', async (t) => {
  const { link, taken, warned } = await pair(t, 'new', 'a third one', { dialler: 'new' })
  await eventually(() => link.isUp && taken() === 1)
  t.deepEqual(warned, [], 'it was never taken for up and then refused')
})

test('a proof that was sent back, or recorded on another link, is refused', (t) => {
  const meet = (a: LinkKey, b: LinkKey) => [a.receiveChallenge(b.challenge), b.receiveChallenge(a.challenge)]
  const [dialler, listener] = [new LinkKey('k', 'dialler'), new LinkKey('k', 'listener')]
  t.deepEqual(meet(dialler, listener), [null, null])
  t.true(listener.verify(dialler.proof))
  t.true(dialler.verify(listener.proof))
  t.false(listener.verify(listener.proof), 'its own proof sent back')
  t.false(listener.verify(Buffer.alloc(0)))
  const later = new LinkKey('k', 'listener')
  later.receiveChallenge(dialler.challenge)
  t.false(later.verify(dialler.proof), 'a proof of another link')
  // Forwarding a challenge to a second dialling end does not yield the proof of a listening one.
  const second = new LinkKey('k', 'dialler')
  second.receiveChallenge(dialler.challenge)
  dialler.receiveChallenge(second.challenge)
  t.false(dialler.verify(second.proof))
})
