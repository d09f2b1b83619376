// Planted bugs for the rules of peers and of store generations, each with the episode that reveals it.

import { Readiness } from '../../../plugin/backend/readiness.ts'
import { every } from '../../../tc-core/base/runtime.ts'
import { Repair } from '../../../tc-core/cluster/automation/repair.ts'
import { ClusterLog } from '../../../tc-core/cluster/metadata/cluster-log.ts'
import { NodeLeft } from '../../../tc-core/cluster/metadata/cluster-state.ts'
import { StoreLayout } from '../../../tc-core/cluster/metadata/store-layout.ts'
import { OtherData } from '../../../tc-core/cluster/neighbors/other-data.ts'
import { Reachability } from '../../../tc-core/cluster/neighbors/reachability.ts'
import { Seniority } from '../../../tc-core/cluster/neighbors/seniority.ts'
import { StoreHeartbeat } from '../../../tc-core/cluster/neighbors/store-heartbeat.ts'
import { Strangers } from '../../../tc-core/cluster/neighbors/strangers.ts'
import { Stores } from '../../../tc-core/cluster/stores/stores.ts'
import { ReplicaFactory } from '../../../tc-core/node/replica-factory.ts'
import { Arrivals } from '../../../tc-core/node/store-repair/arrivals.ts'
import { CheckedStorage } from '../../../tc-core/node/store-repair/checked-storage.ts'
import { LostWrites } from '../../../tc-core/node/store-repair/lost-writes.ts'
import { RollCall } from '../../../tc-core/node/store-repair/roll-call.ts'
import { StoreRepair } from '../../../tc-core/node/store-repair/store-repair.ts'
import { StallLimit } from '../../../tc-core/replica/leader/stall-limit.ts'
import { DataLost } from '../../../tc-core/replication/anchor.ts'
import { Journal } from '../../../tc-core/replication/journal.ts'
import type { Storage } from '../../../tc-core/storage/common/port.ts'
import { withProfile } from '../../support/profile.ts'
import type { Machine } from '../machine.ts'

const bug = (rule: string, episode: string, breach: RegExp) => ({ rule, episode, breach })
const MIXED = /another store has decided|in no log/

export const PEER_BUGS = {
  'own-client-id': bug('the client in each process has an id of its own', 'losses', /which \w+ has registered/),
  'accepts-members': bug('a node ignores peers that its own cluster log does not name', 'copy', MIXED),
  'dials-members': bug('the gateway of a peer uses only nodes whose cluster log names that peer', 'copy', MIXED),
  'awaits-answers': bug('a new peer gives the earlier members time to show that they run', 'strays', /stray \w+ leads/),
  seniority: bug('peers that have served outrank new ones, and those the ones that stepped aside', 'strays', /stray/),
  'cut-off-yields': bug('a peer that has lost all links steps aside for a larger side', 'cutOff', /that is cut off/),
  'one-read': bug('all counters are watched with one read, and one at a time', 'crashLoop', /wait for the store/),
  'few-leftovers': bug('a crash loop leaves a limited number of members', 'crashLoop', /has left \d+ members/),
  'forgets-dead': bug('a peer that is gone is removed', 'losses', /misses peer/),
  'joins-again': bug('a peer that was removed during a pause joins again', 'freeze', /after freeze/),
  'removed-returns': bug('a removed peer joins again even after it has stepped aside', 'freeze', /after freeze/),
  'makes-room': bug('a peer whose app fills the heap gives up its replicas', 'crowded', /keeps its replicas/),
  checkpoint: bug('a start begins at the checkpoint of the cluster log', 'age', /a start takes/),
  generation: bug('the id of a restored store differs from that of the former one', 'outdatedStore', /new store id/),
  outvoted: bug('of two generations that meet, the smaller side leads nothing', 'outdatedStore', /serves beside/),
  'outdated-halts': bug('a store that the cluster has left is closed for good', 'outdatedStore', /has gone on/),
  'sends-away': bug('a peer that is cut off sends outside clients away', 'outsideClients', /keeps its clients/),
  'puts-back': bug('peers put back what a failover has lost', 'failover', /has lost data|after a failover/),
  'fork-halts': bug('other bytes at the key of a lost value halt the peers', 'forkedStore', /stays lost|ended without/),
  'put-back-anchored': bug('a value returns only behind the one that it builds on', 'failover', /a hole/),
  'joins-behind': bug('a new peer waits for the records that members have', 'failover', /meta.* is another value/),
  'awaits-survivors': bug(
    'a new peer waits for members that have more records and no store',
    'lateSurvivors',
    /shortened log/
  ),
  'roll-call': bug('a repair ends only when every member has answered', 'lostZone', /ended without/),
  'authors-called': bug('the authors of lost records must answer too', 'lostNewcomer', /ended without/),
  'no-deadline': bug('a repair waits for a survivor, however late', 'lateSurvivor', /has lost data/),
  'stop-reports': bug('a peer that is stopped during a repair leaves a report', 'lostZone', /leaves no report/),
  'awaits-replication': bug('nothing is put back while the server replicates', 'lateReplay', /replication stops/),
  'awaits-quiet': bug('nothing is put back while missing values arrive', 'lateReplay', /replication stops/),
  'fresh-answers': bug('an answer counts only for its own roll call', 'lostZone', /ended without/),
  'same-process': bug('a restarted node does not answer for its predecessor', 'lostNode', /ended without/),
  'trimmed-ignored': bug('what a snapshot covers is not lost', 'freeze', /has lost nothing|has lost data/),
  'trims-again': bug('trimmed records that return are deleted again', 'failover', /never trimmed/),
  'trim-covered': bug('a deletion takes effect only while the store has its snapshot', 'failover', /a hole/),
  'put-back-called': bug(
    'a value returns only while the store has the roll call',
    'failover',
    /without a roll call|another value/
  ),
  'overtaken-answer': bug('an answer from before a repair confirms nothing', 'appendInFlight', /after a repair/),
  'claim-looks': bug('a claim looks for a roll call first', 'deathInRepair', /during a roll call/),
  'snapshot-returns': bug('a reader waits for a snapshot that is lost', 'snapshotBeingRead', /chunks are missing/),
  'manifest-looks': bug('a snapshot never hides that records were lost', 'snapshotBeingWritten', /nobody names/),
  'slow-leader-stays': bug('on a slow store, a leader may stall for longer', 'lostNode', /lacks replicas/),
  'restore-stays': bug('old values are never put back', 'deliberateRestore', /restore is undone/),
  'report-returns': bug('a report that a second failover takes is written again', 'failover', /raises no alert/),
  'repair-alerts': bug('every repair is reported', 'failover', /raises no alert/)
} as const
export type PeerBug = keyof typeof PEER_BUGS

export const isPeerBug = (name: string | undefined): name is PeerBug => name !== undefined && name in PEER_BUGS

/** Nodes accept peers whose names have this word, as version 0.4 accepts all. */
export const TRUSTED = 'trusted'

const { change } = ClusterLog.prototype
const { has } = Strangers.prototype
const { repairable } = LostWrites.prototype
const { noteLoss } = RollCall.prototype
const { waitFor } = StoreRepair.prototype
const waits = new WeakMap<StoreRepair, number>()
const viewOf = Object.getOwnPropertyDescriptor(Reachability.prototype, 'view')!.get!
const { propose } = Repair.prototype

type Patch = readonly (readonly [object, object])[]
const patch = <T extends object>(prototype: T, members: Partial<T> & ThisType<T>): Patch => [[prototype, members]]

const neverProposes = (event: string) =>
  patch(Repair.prototype, {
    propose(state, rules) {
      const proposal = propose.call(this, state, rules)
      return proposal?.event.event === event ? null : proposal
    }
  })

const NEVER_LOOKS = patch(StoreRepair.prototype, { lookForLoss: async () => {} })

const PATCHES: Partial<Record<PeerBug, Patch>> = {
  'awaits-answers': patch(Seniority.prototype, { awaitsAnswers: false }),
  seniority: patch(Seniority.prototype, { level: () => 0 }),
  'cut-off-yields': patch(StoreHeartbeat.prototype, { rankOf: () => [0, 0, 0] }),
  'forgets-dead': neverProposes('leave'),
  'joins-again': neverProposes('return'),
  'removed-returns': patch(Reachability.prototype, {
    get view() {
      return { ...viewOf.call(this), isRemoved: false }
    }
  }),
  'few-leftovers': patch(ClusterLog.prototype, {
    change(decide, expired) {
      const isRemoval = ({ type }: { type: number }) => type === NodeLeft.code
      return change.call(this, (state) => (decide(state).every(isRemoval) ? [] : decide(state)), expired)
    }
  }),
  generation: patch(StoreLayout.prototype, { apply: () => {} }),
  outvoted: patch(OtherData.prototype, { objection: null }),
  'outdated-halts': patch(OtherData.prototype, { checkOutdated: () => null }),
  'sends-away': patch(Readiness.prototype, { whyNot: () => null }),
  'puts-back': patch(LostWrites.prototype, { putBack: async () => 0 }),
  'fork-halts': patch(LostWrites.prototype, {
    repairable(wrong) {
      return [...wrong.values()].some(Boolean) ? [] : repairable.call(this, wrong)
    }
  }),
  'put-back-anchored': patch(LostWrites.prototype, { anchorOf: async () => undefined }),
  'joins-behind': patch(OtherData.prototype, { versionAt: () => 0 }),
  'awaits-survivors': patch(OtherData.prototype, { endsAt: () => undefined }),
  'roll-call': patch(RollCall.prototype, { absent: () => [] }),
  'authors-called': patch(RollCall.prototype, {
    noteLoss(names, wholeAt) {
      noteLoss.call(
        this,
        [...names].filter((name) => name !== 'peer:shop2'),
        wholeAt
      )
    }
  }),
  'no-deadline': patch(StoreRepair.prototype, {
    waitFor(absent) {
      waits.set(this, (waits.get(this) ?? 0) + 1)
      return waits.get(this)! > 300 ? Promise.reject(new DataLost('no answer')) : waitFor.call(this, absent)
    }
  }),
  'stop-reports': patch(ReplicaFactory.prototype, { settleLoss: async () => {} }),
  'awaits-replication': patch(Arrivals.prototype, { areExpected: false }),
  'awaits-quiet': patch(Arrivals.prototype, { areRecent: false }),
  'fresh-answers': patch(RollCall.prototype, { absent: ({ names }, answers) => names.filter((_, i) => !answers[i]) }),
  'same-process': patch(RollCall.prototype, { mayAnswer: true }),
  'trimmed-ignored': patch(LostWrites.prototype, { isTrimmed: () => false }),
  'trims-again': patch(CheckedStorage.prototype, { repeatChores: async () => {} }),
  'overtaken-answer': patch(CheckedStorage.prototype, { isOvertaken: () => false }),
  'claim-looks': NEVER_LOOKS,
  'snapshot-returns': NEVER_LOOKS,
  // Both followers and leaders are patient, and the patience of leaders alone lets the cluster settle.
  'slow-leader-stays': [
    ...patch(Stores.prototype, { callMs: () => 0 }),
    ...patch(StallLimit.prototype, { confirmed: () => {} })
  ],
  'restore-stays': patch(Journal.prototype, { isExpired: () => false }),
  'report-returns': patch(RollCall.prototype, { reportOf: RollCall.prototype.storedReport }),
  'repair-alerts': patch(StoreRepair.prototype, { report: {} })
}

const TRUSTING = patch(Strangers.prototype, {
  has(node) {
    return !node.includes(TRUSTED) && has.call(this, node)
  }
})

/** Returns the function that removes the bug. */
export function plant(name: PeerBug | undefined): () => void {
  const patches = [...TRUSTING, ...((name && PATCHES[name]) ?? [])]
  const originals = patches.map(([prototype]) => [prototype, Object.getOwnPropertyDescriptors(prototype)] as const)
  for (const [prototype, members] of patches)
    Object.defineProperties(prototype, Object.getOwnPropertyDescriptors(members))
  return () => {
    for (const [prototype, descriptors] of originals) Object.defineProperties(prototype, descriptors)
  }
}

/** The bugs at the border between a process and its store. */
export function storageWith(name: PeerBug | undefined, storage: Storage, machine: Machine): Storage {
  let watched: readonly string[] = []
  if (name === 'one-read')
    every(machine, 100, () =>
      watched.map((key) =>
        storage
          .lane('pulse')
          .get(key)
          .catch(() => {})
      )
    )
  const { read, insert, replication } = storage.profile.primary!
  return {
    ...withProfile(storage, {
      primary: {
        replication,
        // Only the check before a manifest asks whether a single key exists.
        read: (keys, bytes) =>
          name === 'manifest-looks' && keys.length === 1 && bytes === 1
            ? Promise.resolve([Buffer.of(1)])
            : read(keys, bytes),
        insert: (writes, after, call) => insert(writes, after, name === 'put-back-called' ? undefined : call)
      }
    }),
    lane(purpose) {
      const lane = storage.lane(purpose)
      return {
        ...lane,
        get: async (key) => (name === 'checkpoint' && key.includes(':checkpoint:') ? null : lane.get(key)),
        delete: (keys, cover) => lane.delete(keys, name === 'trim-covered' ? undefined : cover),
        getMany(keys) {
          if (purpose === 'pulse') watched = keys.slice(1)
          return lane.getMany(keys)
        }
      }
    }
  }
}
