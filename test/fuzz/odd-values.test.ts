// Readable messages with unusual values, in any order, and RMs that answer anything. A client beside them sees no failure, and nothing in the process
// breaks. A gateway and its nodes run here, so an exception that nobody handles fails the test.
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import { transactionIds } from '../../plugin/telemetry/trace-ids.ts'
import type { AnyMessage } from '../../tc-core/base/schema.ts'
import { Tracing } from '../../tc-core/telemetry/tracing.ts'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { messages } from '../../tc-core/wire/messages/index.ts'
import type { SeataClient } from '../client/client.ts'
import { runs } from '../support/runs.ts'
import { slowTest } from '../support/slow-test.ts'
import { TestCluster } from '../tc-core/cluster/cluster.ts'
import { type Random, random } from '../tc-core/core/random.ts'

const MESSAGES = runs(1_000, 3_000)
const CLIENTS = 6
/** Messages that are sent before their answers are awaited. */
const AT_ONCE = 20
const REQUESTS = [1, 1, 1, 7, 9, 11, 11, 11, 13, 15, 17, 21, 4, 6, 101, 103, 105] as const
const INHERITED = Object.getOwnPropertyNames(Object.prototype)
const TEXTS = [
  ...INHERITED,
  '',
  ' ',
  ',',
  ',,a,,',
  'db',
  'a,b',
  ':',
  ';',
  '\0',
  '1.2.3.4:5',
  '2.0.0',
  '0.5.0',
  '999.999',
  '$Saga_x',
  'ü'.repeat(9_000)
]
const LOCKS = [
  ...INHERITED.map((name) => `${name}:${name}`),
  '',
  ':',
  't:1',
  't:1,2;u:3',
  't:1;;;',
  't:;u:1',
  ':1',
  't:1;x,y:z'
]
const XIDS = [
  ...INHERITED,
  '',
  ':',
  '::::',
  '1:2:-5',
  '127.0.0.1:8091:9223372036854775807',
  `a:${'9'.repeat(19)}`,
  'x'.repeat(32_767)
]
const INTEGERS = [0, 0, 1, 2, 3, 5, 8, 15, 16, 100]
const LONGS = [0n, -1n, 1n, 2n ** 63n - 1n, -(2n ** 63n)]

/** What the messages of one run contain: unusual values, and often the XIDs and branches that answers contained. */
class Values {
  readonly #random: Random
  readonly #xids: string[] = []
  readonly #branches: bigint[] = []

  constructor(seed: number) {
    this.#random = random(seed)
  }

  pick<T>(list: readonly T[]): T {
    return this.#random.pick(list)
  }

  message(type: number): { type: number } {
    const fields = messages.find(type)!.entries.map(([name, { initial }]) => [name, this.#value(name, initial)])
    return { type, ...Object.fromEntries(fields) }
  }

  #value(name: string, initial: unknown): unknown {
    if (name === 'xid')
      return this.#xids.length > 0 && this.#random.below(4) > 0 ? this.pick(this.#xids.slice(-30)) : this.pick(XIDS)
    if (name === 'branchId' && this.#branches.length > 0 && this.#random.below(4) > 0)
      return this.pick(this.#branches.slice(-10))
    if (name === 'lockKey') return this.pick(LOCKS)
    if (typeof initial === 'string') return this.pick(TEXTS)
    if (typeof initial === 'bigint') return this.pick(LONGS)
    if (typeof initial === 'number') return this.pick(INTEGERS)
    return typeof initial === 'boolean' ? this.#random.below(2) === 1 : initial
  }

  learn(answer: AnyMessage): void {
    const { xid, branchId } = answer as { xid?: unknown; branchId?: unknown }
    if (typeof xid === 'string' && xid !== '') this.#xids.push(xid)
    if (typeof branchId === 'bigint') this.#branches.push(branchId)
  }
}

slowTest('unusual values in readable messages affect nobody else', async (t) => {
  const spanProcessors = [new SimpleSpanProcessor({ exporter: new InMemorySpanExporter() })]
  const provider = new TracerProvider({ idGenerator: transactionIds, spanProcessors })
  const tracing = new Tracing({ provider, ids: transactionIds, keep: ['rollback'] })
  const cluster = new TestCluster(t)
  for (const name of ['n1', 'n2']) await cluster.node(name, { tracing })
  await cluster.settled()
  const { client } = await cluster.gateway()
  const properties = () => Object.getOwnPropertyNames(Object.prototype)
  const before = properties()
  const values = new Values(Number(process.env.FUZZ_SEED ?? 1))

  const odd = async (): Promise<SeataClient> => {
    const c = await client({ applicationId: values.pick(INHERITED) })
    await c.registerRM('db', ...INHERITED)
    c.onBranch = () => values.pick(INTEGERS)
    return c
  }
  const clients = await Promise.all(Array.from({ length: CLIENTS }, odd))
  const beside = await client()
  await beside.registerRM('own')
  for (let sent = 0; sent < MESSAGES; sent += AT_ONCE) {
    for (let i = 0; i < AT_ONCE; i++) {
      const c = values.pick(clients)
      c.request(values.message(values.pick(REQUESTS))).then(
        (answer) => values.learn(answer),
        () => {}
      )
    }
    const { xid } = await beside.begin()
    t.is((await beside.register(xid, 'own', BranchType.AT, `own:${sent}`)).resultCode, 1)
    t.is((await beside.commit(xid)).globalStatus, GlobalStatus.Committed)
  }
  t.deepEqual(properties(), before)
  const faults = cluster.log.lines.filter(({ fields }) => fields?.err !== undefined)
  t.deepEqual(faults, [])
})
