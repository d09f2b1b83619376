// The etcd engine with three real members: the conformance suite, and a leader that is killed or paused during writes.
import test, { type ExecutionContext } from 'ava'
import { writeSlot } from '../../tc-core/replication/slot.ts'
import type { Lane, Storage, StorageError, StoreMember } from '../../tc-core/storage/common/port.ts'
import { CHECKS, type Check } from '../../tc-core/storage/conformance.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { eventually } from '../support/eventually.ts'
import { longTest, longUnless } from '../support/long-test.ts'
import { IS_MEASURING } from '../support/measuring.ts'
import { EtcdServers } from './etcd.ts'

let servers: EtcdServers
let run = 0
test.before(async () => {
  servers = await EtcdServers.start()
})
test.after.always(() => servers?.stop())

async function open(t: ExecutionContext, url = servers.url): Promise<Storage> {
  const storage = await openStorage(url)
  t.teardown(() => storage.close())
  return storage
}

/** Sizes do not depend on the number of members, and on a busy machine three of them cannot store megabytes within the engine's time limit. */
async function urlFor(t: ExecutionContext, { name }: Check): Promise<string> {
  if (!name.includes('largest size')) return servers.url
  const alone = await EtcdServers.start(1)
  t.teardown(() => alone.stop())
  return alone.url
}

for (const check of CHECKS) {
  test.serial(`etcd: ${check.name}`, async (t) => {
    const prefix = `{check:${++run}}`
    const url = await urlFor(t, check)
    // Eight stores that connect to three members at the same time exceed the engine's time limit on a busy machine.
    let last: Promise<Storage> | undefined
    const openNext = () => (last = Promise.resolve(last).then(() => open(t, url)))
    await t.notThrowsAsync(check.run(openNext, (name) => `${prefix}:${name}`))
  })
}

const valueAt = (i: number) => Buffer.alloc(2048, `${i}`)

/** Writes one index after the other, like a leader, and remembers what was acknowledged. */
class Writer {
  readonly #lane: Lane
  readonly #prefix = `{writer:${++run}}:e:`
  readonly #log: (line: string) => void
  #stopped = false
  #done: Promise<void>
  #lastAck = performance.now()
  #next = 0
  /** The longest time between two acknowledgements since the last reset (ms). */
  gap = 0
  longestCall = 0

  constructor(lane: Lane, log: (line: string) => void) {
    this.#lane = lane
    this.#log = log
    this.#done = this.#write()
  }

  get acknowledged(): number {
    return this.#next
  }

  async #write(): Promise<void> {
    const timed = timing(this.#lane, (ms) => (this.longestCall = Math.max(this.longestCall, ms)))
    const options = {
      lane: timed,
      sleep: (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms)),
      onTrouble: (error: StorageError | null) => error && this.#log(`  ${error.message}`),
      abandoned: () => false
    }
    while (!this.#stopped) {
      const outcome = await writeSlot(options, this.#prefix + this.#next, valueAt(this.#next))
      if (outcome.kind !== 'written') throw new Error(`index ${this.#next} is ${outcome.kind}`)
      this.#next++
      const now = performance.now()
      this.gap = Math.max(this.gap, now - this.#lastAck)
      this.#lastAck = now
    }
  }

  /** Resolves when `more` further indexes are acknowledged. */
  async goesOn(more: number): Promise<void> {
    const wanted = this.#next + more
    while (this.#next < wanted) {
      await Promise.race([this.#done, new Promise((resolve) => setTimeout(resolve, 5))])
      if (this.#stopped) throw new Error('the writer has stopped')
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await this.#done
  }

  /** Returns acknowledged indexes that cannot be read over another connection. */
  async lost(lane: Lane): Promise<number[]> {
    const lost: number[] = []
    for (let from = 0; from < this.#next; from += 100) {
      const indexes = Array.from({ length: Math.min(100, this.#next - from) }, (_, i) => from + i)
      const values = await lane.getMany(indexes.map((i) => this.#prefix + i))
      lost.push(...indexes.filter((index, i) => !values[i]?.equals(valueAt(index))))
    }
    return lost
  }
}

function timing(lane: Lane, took: (ms: number) => void): Lane {
  const timed = async <T>(call: Promise<T>): Promise<T> => {
    const began = performance.now()
    return call.finally(() => took(performance.now() - began))
  }
  return {
    setIfAbsent: (key, value) => timed(lane.setIfAbsent(key, value)),
    get: (key) => timed(lane.get(key)),
    getMany: (keys) => lane.getMany(keys),
    set: (key, value) => lane.set(key, value),
    delete: (keys) => lane.delete(keys)
  }
}

/** Opens a store that is connected to this member. The others are paused meanwhile. */
async function openOn(t: ExecutionContext, member: number): Promise<Storage> {
  const others = [0, 1, 2].filter((i) => i !== member)
  try {
    for (const i of others) await servers.pause(i)
    return await open(t)
  } finally {
    for (const i of others) servers.resume(i)
  }
}

/** Failures of the leader, and how they end. */
const harm: Record<string, { do(leader: number): unknown; undo(leader: number): unknown }> = {
  'is killed': { do: (leader) => servers.kill(leader), undo: (leader) => servers.restart(leader) },
  'is paused': { do: (leader) => servers.pause(leader), undo: (leader) => servers.resume(leader) }
}

for (const [what, { do: harmIt, undo }] of Object.entries(harm)) {
  for (const side of ['its own', 'a follower’s'] as const) {
    longUnless(what === 'is killed' && side === 'its own')(
      `the leader ${what} during writes over ${side} connection, and nothing acknowledged is lost`,
      async (t) => {
        const leader = await servers.leader(3)
        const storage = await openOn(t, side === 'its own' ? leader : (leader + 1) % 3)
        const writer = new Writer(storage.lane('0'), t.log)
        await writer.goesOn(200)
        writer.gap = 0
        t.teardown(() => void undo(leader))
        await harmIt(leader)
        await writer.goesOn(200)
        const { gap, longestCall } = writer
        await undo(leader)
        await servers.leader(3)
        await writer.goesOn(200)
        await writer.stop()
        t.log(
          `${writer.acknowledged} acknowledged; next one after ${gap.toFixed()} ms; longest call ${longestCall.toFixed()} ms`
        )
        t.deepEqual(await writer.lost((await open(t)).lane('0')), [])
        if (IS_MEASURING) t.true(longestCall < 2500 && gap < 10_000)
      }
    )
  }
}

test.serial(
  'with authentication, the right password is accepted, a lost token is renewed, and a wrong password is refused',
  async (t) => {
    const name = 'root'
    const password = 'p@ss/word'
    // Hashing passwords takes long on a busy machine.
    const tell = (path: string, body: object) => servers.ask(0, `/v3/auth/${path}`, body, 30_000)
    await tell('user/add', { name, password })
    await tell('role/add', { name })
    await tell('user/grant', { user: name, role: name })
    await tell('enable', {})
    const login = (secret: string) => `etcd://${name}:${encodeURIComponent(secret)}@${servers.hosts}`
    const storage = await open(t, login(password))
    t.false(storage.url.includes('word'))
    const lane = storage.lane('0')
    t.true(await lane.setIfAbsent('{auth}:a', Buffer.from('a')))
    // Tokens are only kept in memory, so they are lost when all members restart.
    for (const i of [0, 1, 2]) await servers.kill(i)
    for (const i of [0, 1, 2]) servers.restart(i)
    const options = {
      lane,
      sleep: (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms)),
      onTrouble: () => {},
      abandoned: () => false
    }
    t.is((await writeSlot(options, '{auth}:b', Buffer.from('b'))).kind, 'written')
    t.deepEqual(await lane.get('{auth}:a'), Buffer.from('a'))
    await t.throwsAsync(openStorage(login('wrong')), { message: /wrong user or password/ })
    await t.throwsAsync((await openStorage(servers.url)).lane('0').get('{auth}:a'), {
      message: /requires a user and a password/
    })
  }
)

longTest('a user who is not root sees the members and their space, and refuses another cluster', async (t) => {
  const etcd = await EtcdServers.start(1, ['--bcrypt-cost=4'])
  t.teardown(() => etcd.stop())
  const tell = (path: string, body: object) => etcd.ask(0, `/v3/auth/${path}`, body, 30_000)
  for (const name of ['root', 'seata']) {
    await tell('user/add', { name, password: 'secret' })
    await tell('role/add', { name })
    await tell('user/grant', { user: name, role: name })
  }
  await tell('role/grant', { name: 'seata', perm: { permType: 'READWRITE', key: btoa('{'), range_end: btoa('|') } })
  const { header } = (await tell('enable', {})) as { header: { cluster_id: string } }
  const url = `etcd://seata:secret@${etcd.hosts}?cluster=`
  const storage = await open(t, url + header.cluster_id)
  let member: StoreMember | undefined
  await eventually(async () => Boolean((member = (await storage.members!())![0]?.[0])?.usedBytes), 'its size')
  t.like(member, { name: 'm0', trouble: null })
  await t.throwsAsync(openStorage(`${url}1`), { message: /another etcd cluster/ })
})
