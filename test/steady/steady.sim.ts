// The judge of how well the coordinator serves during trouble. Each planted bug turns off one of the rules for that.
import { mock } from 'node:test'
import test from 'ava'
import { PostponedInput } from '../../gateway/clients/postponed-input.ts'
import { Homecoming } from '../../tc-core/cluster/automation/homecoming.ts'
import type { Call } from '../../tc-core/core/model/global-session.ts'
import { Probation } from '../../tc-core/core/model/probation.ts'
import { Retried } from '../../tc-core/core/model/retried.ts'
import { Calls } from '../../tc-core/core/step/calls.ts'
import { Progress } from '../../tc-core/core/step/progress.ts'
import { TurnLimit } from '../../tc-core/link/turn-limit.ts'
import { ClusterNode } from '../../tc-core/node/cluster-node.ts'
import { StoreBudget } from '../../tc-core/replica/leader/store-budget.ts'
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

const PLANTED_BUGS: Record<string, [plant: () => unknown, title: string, rule: string]> = {
  'no work is held back': [
    () => mock.method(Calls.prototype, 'admit', () => true),
    'cluster: a service hangs',
    'the backlog is bounded'
  ],
  'retried branches are no backlog': [
    () => mock.method(Retried.prototype, 'add', () => {}),
    'cluster: a service fails',
    'the backlog is bounded'
  ],
  'time in the queue counts against a service': [
    limitTimeInQueue,
    'peers: many drawn cases',
    'the backlog rule refuses no order that would succeed'
  ],
  'new commits prove nothing': [
    () => mock.method(Probation.prototype, 'ended', () => {}),
    'peers: a service is repaired',
    'a repaired service is served again'
  ],
  'new failures prove nothing': [
    () => mock.method(Probation.prototype, 'failed', () => {}),
    'peers: a service is half repaired',
    'the backlog is bounded'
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
