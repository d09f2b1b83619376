// The drill: real clients call side by side while two servers go through routine operations and faults. It prints the
// table in test/bench/results/README.md. With SERVERS=seata it runs Seata's own servers in db mode, and only counts.
import type { ExecutionContext } from 'ava'
import { jars } from '../bench/java-server/peer.ts'
import { isSpare } from '../e2e/spares.ts'
import { eventually, realSleep } from '../support/eventually.ts'
import { skipUnless } from '../support/skip.ts'
import { type Call, Caller, hasFailed, isCarriedOut, RECOVERY_MS } from './caller.ts'
import { CAN_ISOLATE, Network } from './hosts.ts'
import { buildProgram, READY_BALANCER, SMALL_JVM } from './java-programs.ts'
import { BALANCER, PEER, poll, REGISTRY, SERVICE, Server, Site } from './site.ts'

const ARE_PEERS = process.env.SERVERS !== 'seata'
/** Java looks for servers every 10 s, but not in its first minute. */
const LOOK_SECONDS = 11
const FIRST_LOOK_MS = 60_000
/** With its single thread for all connections, Java 1.5 can block itself for minutes when one of them closes. */
const MORE_SELECTORS = '-Dtransport.threadFactory.clientSelectorThreadSize=16'
const OUTAGE_MS = 10_000
/** It leaves time for two lost reports. */
const SAGA_TIMEOUT_MS = 90_000
/** Seata's engine loses outcomes without the class of the examples, so those of this caller are only counted. */
const PLAIN_SAGA = 'Java 2.6.0 saga, HAProxy'
const REPEATING_SAGA = `${PLAIN_SAGA} with RepeatingTransactionManager`

interface Event {
  readonly name: string
  readonly calls: ReadonlyMap<Caller, readonly Call[]>
  /** Whether a call has met what this event requires. */
  isRight(call: Call, caller: Caller): boolean
}

function seataServer(): string[] {
  const settings = {
    'console.user.username': 'seata',
    'console.user.password': 'seata',
    'seata.security.secretKey': 'k'.repeat(64),
    'seata.security.tokenValidityInMilliseconds': 1,
    'seata.security.ignore.urls': '/**',
    'logging.level.root': 'WARN',
    'logging.file.path': '.',
    'spring.config.location': 'file:application.yml'
  }
  const properties = Object.entries(settings).map(([key, value]) => `-D${key}=${value}`)
  return ['java', ...SMALL_JVM, ...properties, '-cp', `${jars()}/*`, 'io.seata.server.ServerApplication']
}

async function startCallers(t: ExecutionContext, site: Site): Promise<Caller[]> {
  const callers: Caller[] = []
  for (const version of ['1.5.2', '2.6.0']) {
    const program = await buildProgram(t, version, 'Caller')
    const list = program('file', site.addresses(8091).join(';'))
    const ways = {
      list,
      ...(ARE_PEERS && version === '2.6.0' && { 'list with ReadyLoadBalance': [READY_BALANCER, ...list] }),
      registry: program('redis', REGISTRY),
      ...(ARE_PEERS && version === '2.6.0' && { discovery: program('raft', site.addresses(7091).join()) }),
      HAProxy: program('file', BALANCER)
    }
    for (const [way, args] of Object.entries(ways)) {
      callers.push(
        new Caller(`Java ${version}, ${way}`, site.apps, [
          'java',
          ...(version === '1.5.2' ? [MORE_SELECTORS] : []),
          ...args
        ])
      )
      await callers.at(-1)!.works(1)
    }
  }
  if (!ARE_PEERS) return callers
  const saga = await buildProgram(t, '2.6.0', 'Saga')
  for (const name of [PLAIN_SAGA, REPEATING_SAGA]) {
    callers.push(new Caller(name, site.apps, ['java', ...saga('file', BALANCER, name !== PLAIN_SAGA)], SAGA_TIMEOUT_MS))
    await callers.at(-1)!.works(1)
  }
  const ways = {
    list: { servers: site.addresses(8091) },
    discovery: { registry: { raft: site.addresses(7091) } },
    HAProxy: { servers: [BALANCER] },
    Service: { servers: [SERVICE] }
  } as const
  for (const [way, options] of Object.entries(ways)) callers.push(Caller.ofNode(`Node.js, ${way}`, site.apps, options))
  return callers
}

class Drill {
  readonly events: Event[] = []
  readonly #site: Site
  readonly #callers: readonly Caller[]

  constructor(site: Site, callers: readonly Caller[]) {
    this.#site = site
    this.#callers = callers
  }

  async allWork(seconds: number): Promise<void> {
    await Promise.all(this.#callers.map((caller) => caller.works(seconds)))
  }

  async #event(name: string, isRight: Event['isRight'], happen: () => Promise<void>): Promise<void> {
    const watches = this.#callers.map((caller) => [caller, caller.watch()] as const)
    await happen()
    await this.allWork(LOOK_SECONDS)
    const calls = new Map(watches.map(([caller, seen]) => [caller, seen()]))
    this.events.push({ name, isRight, calls })
    // The next event must not hit calls that count for this one.
    await this.allWork(2)
    console.log(
      `${name}: ${[...calls.values()].map((some) => some.filter(hasFailed).length)} calls failed or still wait`
    )
  }

  async #reports(server: Server, pattern: RegExp): Promise<void> {
    if (ARE_PEERS) await server.reports(pattern)
  }

  outage(): Promise<void> {
    const site = this.#site
    return this.#event(
      'database away',
      (call) => !hasFailed(call),
      async () => {
        const since = performance.now()
        const restart = async () => {
          await Promise.all([site.database.stop('SIGTERM'), realSleep(OUTAGE_MS)])
          await site.startDatabase()
          console.log(`the database was away for ${Math.round(performance.now() - since)} ms`)
        }
        const look = async () => {
          await this.#reports(site.servers[0], /store does not answer/)
          for (const server of site.servers)
            if (!(await server.isReady())) throw new Error(`not ready: ${await server.get('/health?probe=ready')}`)
        }
        await Promise.all([restart(), look()])
      }
    )
  }

  async routine(name: string, happen: () => Promise<void>): Promise<void> {
    await this.#event(name, (call, { name }) => !hasFailed(call) || /^Java.*(list|HAProxy)$/.test(name), happen)
    await this.#reports(this.#site.servers[0], /No problems/)
  }

  /** The fault lasts until all callers have recovered. It hits the server that those with only one server use. */
  async fault(name: string, happen: (victim: Server, other: Server) => Promise<unknown>): Promise<void> {
    const [victim, other] = await this.#aim()
    // The registration of a branch is the only request that cannot be repeated.
    const hasLostBranch = ({ xid, asked }: Call) => !!xid?.startsWith(victim.host.address) && !asked
    await this.#event(
      name,
      (call, caller) => !hasFailed(call) || /^Java(?!.*Repeating)/.test(caller.name) || hasLostBranch(call),
      async () => {
        await happen(victim, other)
      }
    )
    await this.#reports(other, /(peer|gateway|node) .*(not answer|lost|gone)/i)
    victim.host.lose()
    if (victim.program.child.killed) await victim.start()
    else await poll(() => victim.isReady(), 'the return of the server')
    await this.#reports(other, /No problems/)
  }

  async #aim(): Promise<[victim: Server, other: Server]> {
    const { servers } = this.#site
    await this.allWork(LOOK_SECONDS)
    const used = ['discovery', 'HAProxy', 'Service', 'RepeatingTransactionManager'].flatMap((way) => {
      const last = this.#callers.findLast(({ name }) => name.endsWith(way))?.calls.findLast(({ xid }) => xid)
      return servers.filter(({ host }) => last?.xid?.startsWith(host.address))
    })
    const other = servers.find((server) => server !== used[0])!
    if (!used.includes(other)) return [used[0]!, other]
    // This moves the clients of the balancers to the victim.
    await other.program.stop('SIGINT')
    await other.start()
    return this.#aim()
  }

  wrongCalls(): string[] {
    return this.events.flatMap(({ name, calls, isRight }) =>
      [...calls].flatMap(([caller, some]) =>
        some
          .filter((call) => !isRight(call, caller))
          .map(({ n, xid, result }) => `${name}: ${caller.name}: ${n} ${xid} ${result}`)
      )
    )
  }

  table(counts: (call: Call) => boolean): string {
    const cells = (caller: Caller) => this.events.map(({ calls }) => calls.get(caller)!.filter(counts).length)
    const head = ['client', ...this.events.map(({ name }) => name)]
    const rows = [head, head.map(() => '---'), ...this.#callers.map((caller) => [caller.name, ...cells(caller)])]
    return rows.map((row) => `| ${row.join(' | ')} |`).join('\n')
  }
}

const declare = skipUnless(CAN_ISOLATE, 'needs root, network namespaces and nftables')

declare('callers are told the truth, and do not notice routine operations', async (t) => {
  // At this low rate, all transactions would be sampled for traces, and so get no spare XID.
  const command = ARE_PEERS ? [...PEER, '--trace-limit', '2'] : seataServer()
  const site = new Site(t, command)
  await site.start()
  site.startBalancer()
  const callers = await startCallers(t, site)
  const drill = new Drill(site, callers)
  t.teardown(() => console.log(`Failed calls:\n${drill.table(hasFailed)}`))
  t.teardown(() => {
    if (!t.passed) console.log(drill.wrongCalls().join('\n'))
    if (!t.passed)
      for (const { output } of [site.database, ...site.servers.map(({ program }) => program)])
        console.log(output.slice(-20_000))
  })
  await Promise.all([realSleep(FIRST_LOOK_MS), drill.allWork(3).then(() => drill.outage())])
  await drill.routine('rolling update', async () => {
    for (const server of site.servers) {
      await server.program.stop('SIGTERM')
      await server.start()
    }
  })
  await drill.routine('2 → 3 → 2', async () => {
    const third = new Server(site.network.host(23), command)
    await third.start()
    await drill.allWork(LOOK_SECONDS)
    await third.program.stop('SIGTERM')
  })
  await drill.fault('killed', (victim) => victim.program.stop('SIGKILL'))
  await drill.fault('vanishes', (victim) => {
    victim.host.lose(Network.ALL)
    return victim.program.stop('SIGKILL')
  })
  // Seata's server keeps its clients then, so they would never recover.
  if (ARE_PEERS)
    await drill.fault('cut off', (victim, other) => {
      victim.host.lose(other.host.address, site.store.address)
      return poll(async () => !(await victim.isReady()), 'the failed probe')
    })

  const all = callers.flatMap(({ calls }) => calls)
  const judged = callers.flatMap(({ name, calls }) => (name === PLAIN_SAGA ? [] : calls))
  const isUntrue = (call: Call) => call.carriedOut.size > 1 || (!hasFailed(call) && !isCarriedOut(call))
  // A saga whose report was lost is undone at its timeout.
  if (ARE_PEERS) await realSleep(SAGA_TIMEOUT_MS + LOOK_SECONDS * 1_000)
  // What is still wrong then is listed below.
  await eventually(() => judged.every((call) => call.result && !isUntrue(call)), 'it', RECOVERY_MS / 2).catch(() => {})
  console.log(`Decisions that were confirmed and not carried out, of ${all.length} calls:\n${drill.table(isUntrue)}`)
  if (!ARE_PEERS) return t.pass()
  const hasSpare = ({ xid, startedAt }: Call) => xid !== undefined && isSpare(xid, startedAt)
  console.log(`Calls with a spare XID:\n${drill.table(hasSpare)}`)
  const withoutSpares = callers.filter(({ calls }) => !calls.some(hasSpare)).map(({ name }) => name)
  t.deepEqual(withoutSpares, [PLAIN_SAGA, REPEATING_SAGA])
  t.deepEqual({ untrue: judged.filter(isUntrue), wrong: drill.wrongCalls() }, { untrue: [], wrong: [] })
})
