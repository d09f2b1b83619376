// The judge of how well the coordinator serves during trouble. Each planted bug turns off one of the rules for that.
import { mock } from 'node:test'
import test from 'ava'
import { PostponedInput } from '../../gateway/clients/postponed-input.ts'
import { Homecoming } from '../../tc-core/cluster/automation/homecoming.ts'
import type { Call } from '../../tc-core/core/model/global-session.ts'
import { Calls } from '../../tc-core/core/step/calls.ts'
import { Progress } from '../../tc-core/core/step/progress.ts'
import { Retried } from '../../tc-core/core/step/retried.ts'
import { RetryBudget } from '../../tc-core/core/step/retry-budget.ts'
import { TurnLimit } from '../../tc-core/link/turn-limit.ts'
import { ClusterNode } from '../../tc-core/node/cluster-node.ts'
import { ReplicaFactory } from '../../tc-core/node/replica-factory.ts'
import { StoreBudget } from '../../tc-core/replica/leader/store-budget.ts'
import { Memory } from '../../tc-core/telemetry/memory.ts'
import { longTest } from '../support/long-test.ts'
import { CASES } from './cases.ts'
import { Verdict } from './verdict.ts'

async function judge(title: string): Promise<Verdict> {
  const { trouble, setup } = CASES.find((one) => one.title === title)!
  const verdict = new Verdict()
  await trouble(setup, verdict)
  return verdict
}

for (const { title, isLong } of CASES)
  (isLong ? longTest : test.serial)(title, async (t) => {
    const { broken, notes } = await judge(title)
    t.log(notes.join('\n'))
    t.deepEqual(broken, [])
  })

const { spend } = StoreBudget.prototype
const spendAs = (isLate: boolean) => () =>
  mock.method(StoreBudget.prototype, 'spend', function (this: StoreBudget, ...[log, , work]: Parameters<typeof spend>) {
    return spend.call(this, log, () => isLate, work)
  })

/** Refuses a service while one of its calls has been queued for 5 s. */
function limitTimeInQueue(): void {
  const { start } = Calls.prototype
  const newest = new WeakMap<Calls, Call>()
  mock.method(Calls.prototype, 'start', function (this: Calls, ...args: Parameters<typeof start>) {
    start.apply(this, args)
    if (args[2]?.call?.isWaiting) newest.set(this, args[2].call)
  })
  mock.method(Calls.prototype, 'admit', function (this: Calls) {
    const call = newest.get(this)
    const oldest = call?.queue?.waiting[call.queue.head]
    return !oldest || call!.sentAt - oldest.sentAt < 5_000
  })
}

type Admits = Parameters<Retried['admits']>

/** Changes what the rule for failing transactions is asked. */
const admitAs = (change: (...args: Admits) => Admits) => () => {
  const { admits } = Retried.prototype
  mock.method(Retried.prototype, 'admits', function (this: Retried, ...args: Admits) {
    return admits.apply(this, change(...args))
  })
}

function countByResource(): void {
  const { add } = Retried.prototype
  mock.method(
    Retried.prototype,
    'add',
    function (this: Retried, ...[session, called, , resource]: Parameters<typeof add>) {
      add.call(this, session, called, resource, resource)
    }
  )
  admitAs((_, resource, ...rest) => [resource, resource, ...rest])()
}

function shareLine(): void {
  const { add } = Retried.prototype
  mock.method(
    Retried.prototype,
    'add',
    function (this: Retried, ...[session, called, service]: Parameters<typeof add>) {
      add.call(this, session, called, service, '')
    }
  )
}

function ignoreData(): void {
  const { admits } = RetryBudget.prototype
  mock.method(
    RetryBudget.prototype,
    'admits',
    function (this: RetryBudget, ...[session, resource]: Parameters<typeof admits>) {
      return admits.call(this, session, resource, 1)
    }
  )
}

function forgetLeads(): void {
  const { optionsFor } = ReplicaFactory.prototype
  mock.method(
    ReplicaFactory.prototype,
    'optionsFor',
    function (this: ReplicaFactory, ...[parts]: Parameters<typeof optionsFor>) {
      return optionsFor.call(this, { ...parts, replicas: () => [] })
    }
  )
}

const BYSTANDER = "a service's trouble stays with its callers"

const PLANTED_BUGS: Record<string, [plant: () => unknown, title: string, rule: string]> = {
  'no work is held back': [
    () => mock.method(Calls.prototype, 'admit', () => true),
    'cluster: a service hangs',
    'the backlog is bounded'
  ],
  'retried branches are no backlog': [
    () => mock.method(Retried.prototype, 'add', () => {}),
    'one peer: a service fails',
    BYSTANDER
  ],
  'each resource of a service has its own room': [
    countByResource,
    'one peer: a service fails',
    'the backlog is bounded'
  ],
  'each broken service may take half of all room': [
    admitAs((service, resource, queued, room) => {
      const others = Number(/^broken(\d)/.exec(service)?.[1] ?? 0)
      return [service, resource, queued, { ...room, transactions: room.transactions * (1 + others / 2) }]
    }),
    'one peer: three services fail',
    BYSTANDER
  ],
  'only the count of failing transactions is limited': [
    admitAs((service, resource, queued, room) => [
      service,
      resource,
      queued,
      { ...room, bytes: Number.POSITIVE_INFINITY }
    ]),
    'one peer: a service with much data fails in a small heap',
    BYSTANDER
  ],
  'queued calls take no memory': [
    admitAs((service, resource, _, room) => [service, resource, false, room]),
    'one peer: a service with much data hangs in a small heap',
    BYSTANDER
  ],
  'each fragment may take half of the heap': [
    () => mock.getter(Memory.prototype, 'roomPerReplica', () => 139 * 2 ** 20),
    'cluster: a service fails in a small heap',
    BYSTANDER
  ],
  'a service is refused at 10,000 failures': [
    admitAs((service, resource, queued, room) => [service, resource, queued, { ...room, transactions: 20_000 }]),
    'peers: a service is partly repaired',
    'good orders are served beside old failures'
  ],
  'failing retries have no budget': [
    () => mock.method(RetryBudget.prototype, 'admits', () => true),
    'one peer: many retries fail',
    'failing retries are hardly felt'
  ],
  'each fragment has the whole budget': [
    forgetLeads,
    'six fragments: very many retries fail',
    'failing retries stay within their budget'
  ],
  'large retries cost no more than others': [
    ignoreData,
    'one peer: retries with much data fail',
    'failing retries stay within their budget'
  ],
  'the line of retries stands still': [
    () => mock.method(RetryBudget.prototype, 'due', () => {}),
    'one peer: many retries fail',
    'each failing branch has its turn'
  ],
  'the resources of a service share one line': [
    shareLine,
    'one peer: a rollback fails beside a backlog',
    "a resource's backlog does not delay the retries of another"
  ],
  'retries that succeed use the budget': [
    () => mock.method(RetryBudget.prototype, 'refund', () => {}),
    'one peer: many retries fail',
    'a repaired service catches up at full speed'
  ],
  'time in the queue counts against a service': [
    limitTimeInQueue,
    'peers: many drawn cases',
    'the backlog rule refuses no order that would succeed'
  ],
  'a table stays spread': [
    () => mock.method(Homecoming.prototype, 'reasonFor', () => null),
    'six nodes: the nodes share three cores',
    'automation does no harm'
  ],
  'a busy home is asked again and again': [
    () => mock.method(Progress.prototype, 'isBehind', () => false),
    'six nodes: a table saturates its node',
    'automation does no harm'
  ],
  'a home that is far behind is asked again': [
    () => {
      const { isBehind } = Progress.prototype
      mock.method(Progress.prototype, 'isBehind', function (this: Progress, ...args: Parameters<typeof isBehind>) {
        const [, askedAt, , now] = args
        return now - askedAt <= 2_000 && isBehind.apply(this, args)
      })
    },
    'six nodes: a fivefold burst',
    'only begins are refused'
  ],
  'a link is read to its end': [
    () => mock.method(TurnLimit.prototype, 'count', () => {}),
    'cluster: a fivefold burst on shared cores',
    'no lead is lost'
  ],
  'input waits in the sockets': [
    () => {
      const { wait } = PostponedInput.prototype
      mock.method(PostponedInput.prototype, 'wait', function (this: PostponedInput, now: number) {
        wait.call(this, now, 0)
      })
    },
    'one peer: a fivefold burst',
    'overload does not lower the useful work'
  ],
  'a peer prefers its own clients': [
    () => mock.getter(ClusterNode.prototype, 'isBehind', () => false),
    'peers: a fivefold burst for a minute',
    'only begins are refused'
  ],
  'housekeeping never pauses': [spendAs(true), 'cluster: snapshots are due', 'housekeeping is hardly felt'],
  'housekeeping never hurries': [spendAs(false), '64 fragments: the quota is small', 'the logs stay bounded']
}

for (const [bug, [plant, title, rule]] of Object.entries(PLANTED_BUGS))
  longTest(`the judge finds the planted bug that ${bug}`, async (t) => {
    plant()
    t.teardown(() => mock.reset())
    const { broken, notes } = await judge(title)
    t.true(broken.includes(rule), notes.join('\n'))
  })
