// A fake QuarkDB. quarkdb-cases.ts runs on it and on the real one, so that the two agree.
import type { TestContext } from '../../../support/context.ts'
import type { Group, GroupOptions } from './quarkdb-commands.ts'
import { bulk, list, type Seen, type Session, StandIn } from './stand-in.ts'

const WRITES = ['HSETNX', 'HSET', 'HDEL']
const READS = ['HGET', 'HLEN', 'HSCAN']

export class QuarkDbStandIn extends StandIn {
  /** The size of the journal. */
  entries = 0
  readonly policies = ['always', 'always', 'always']
  /** Fields that a member reports in RAFT-INFO instead of the usual ones. */
  readonly reports: Record<string, string | number>[] = [{}, {}, {}]
  readonly #greeted = new WeakSet<Session>()
  readonly #queued = new WeakMap<Session, Seen[]>()
  override refusal = () => (this.leader === null ? '-ERR unavailable' : `-MOVED 0 ${this.name(this.leader)}`)

  static async startFor(t: TestContext, password?: string): Promise<QuarkDbStandIn> {
    const store = await new QuarkDbStandIn(password === undefined ? {} : { password }).listen()
    t.teardown(() => store.stop())
    return store
  }

  get alive(): number[] {
    return [...this.nodes.keys()].filter((id) => this.nodes[id]!.server.listening)
  }

  protected override answer(command: Seen, session: Session, whoeverLeads: boolean): string | Buffer {
    const { node, name, args } = command
    const isLarge = args.length >= 4 || args.some(({ length }) => length >= 2 ** 20)
    if (args.some(({ length }) => length === 0) || (isLarge && !this.#greeted.has(session))) {
      session.close()
      return ''
    }
    if (name === 'AUTH') {
      if (args.length !== 1) return "-ERR wrong number of arguments for 'AUTH' command"
      if (String(args[0]) !== this.options.password) return '-ERR invalid password'
      session.trusted = true
    }
    if (!session.trusted) return '-NOAUTH Authentication required.'
    this.#greeted.add(session)
    const queued = this.#queued.get(session)
    if (name === 'EXEC') {
      this.#queued.delete(session)
      return this.#run(node, queued!, whoeverLeads, list)
    }
    if (queued?.push(command)) return '+QUEUED'
    if (name === 'MULTI') this.#queued.set(session, [])
    if (name === 'RAFT-SET-FSYNC-POLICY') this.policies[node] = String(args[0])
    if (['AUTH', 'MULTI', 'RAFT-SET-FSYNC-POLICY'].includes(name)) return '+OK'
    if (name === 'PING') return '+PONG'
    if (name === 'QUARKDB-VERSION') return bulk(Buffer.from('0.4.3'))
    if (name === 'RAFT-INFO') return this.#info(node)
    if (![...WRITES, ...READS].includes(name)) return `-ERR unknown command '${name}'`
    return this.#run(node, [command], whoeverLeads, ([reply]) => reply!)
  }

  #run(node: number, commands: Seen[], whoeverLeads: boolean, join: (replies: (string | Buffer)[]) => string | Buffer) {
    const writes = commands.some(({ name }) => WRITES.includes(name))
    const stale = writes ? null : this.nodes[node]!.stale
    if (node !== this.leader && !stale && !whoeverLeads) return this.refusal()
    const reply = join(commands.map((command) => execute(command, stale ?? this.values)))
    if (!writes) return reply
    this.entries++
    if (this.alive.length > 1) return reply
    // The entry is in the journal, but the leader's lease ends before a majority has it.
    this.leader = null
    return this.refusal()
  }

  #info(node: number): Buffer {
    const followers = node === this.leader ? [...this.nodes.keys()].filter((id) => id !== node) : []
    const stateOf = (id: number) => (this.alive.includes(id) ? '| ONLINE | UP-TO-DATE' : '| OFFLINE')
    const fields = {
      TERM: 1,
      'LOG-SIZE': this.entries,
      LEADER: this.leader === null ? '' : this.name(this.leader),
      'COMMIT-INDEX': this.entries - 1,
      'LAST-APPLIED': this.entries - 1,
      MYSELF: this.name(node),
      STATUS: node === this.leader ? 'LEADER' : 'FOLLOWER',
      'JOURNAL-FSYNC-POLICY': this.policies[node],
      'MEMBERSHIP-EPOCH': 0,
      NODES: this.hosts,
      OBSERVERS: '',
      ...Object.fromEntries(followers.map((id) => [`REPLICA ${this.name(id)}`, stateOf(id)])),
      ...this.reports[node]
    }
    return list(Object.entries(fields).map(([field, value]) => `+${field} ${value}`))
  }
}

/** There is only one hash, so its name is ignored. */
function execute({ name, args }: Seen, values: Map<string, Buffer>): string | Buffer {
  const [field = '', ...more] = args.slice(1, name.startsWith('HSET') ? 2 : undefined).map(String)
  if (name === 'HLEN') return `:${values.size}`
  if (name === 'HGET') return bulk(values.get(field))
  if (name === 'HDEL') return `:${[field, ...more].filter((one) => values.delete(one)).length}`
  if (name === 'HSCAN') {
    const [found, next] = [...values.keys()].filter((key) => `next:${key}` >= field).sort()
    const pair = found === undefined ? [] : [bulk(Buffer.from(found)), bulk(values.get(found))]
    return list([bulk(Buffer.from(next ? `next:${next}` : '0')), list(pair)])
  }
  const isNew = !values.has(field)
  if (isNew || name === 'HSET') values.set(field, Buffer.from(args[2]!))
  return `:${Number(isNew)}`
}

export async function startStandIn(t: TestContext, { password, policy = 'always' }: GroupOptions = {}): Promise<Group> {
  const store = await QuarkDbStandIn.startFor(t, password)
  store.policies.fill(policy === 'always' ? policy : 'sync-important-updates')
  return {
    nodes: store.hosts.split(','),
    url: `redis://${password ? `:${password}@` : ''}${store.hosts}`,
    async leader() {
      if (store.leader === null || !store.alive.includes(store.leader)) store.leader = store.alive[0]!
      return store.leader
    },
    kill: (id) => store.down(id),
    startMember: (id) => store.up(id)
  }
}
