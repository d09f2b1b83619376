// Checks what the automation of the nodes proposes, at the moment when it does: a node that lives must not be replaced. Also plants bugs in its rules.

import { automationRules } from '../../tc-core/cluster/automation/automation.ts'
import { Balance } from '../../tc-core/cluster/automation/balance.ts'
import { Growth } from '../../tc-core/cluster/automation/growth.ts'
import type { AutomationRule, Proposal, Sample } from '../../tc-core/cluster/automation/rule.ts'
import { CRASH_LOOP } from '../../tc-core/cluster/metadata/crashes.ts'
import { StoreHeartbeat } from '../../tc-core/cluster/neighbors/store-heartbeat.ts'
import { Breach } from '../tc-core/core/judge.ts'
import { KV_HOST } from './kv.ts'
import type { Machine } from './machine.ts'
import type { Network } from './network.ts'

/** How often it is checked which nodes live (ms). */
const LOOK_MS = 50
/** A node that has lived for this long has let its counter in the store move, if another node does not hear it (ms). */
const LIVES_MS = 700

const LONG_MS = 3_600_000
/** A closed fragment is removed after so many seconds without use. */
const REST = 2

type Filter = (proposal: Proposal | null) => Proposal | null

/** Bugs, as what a rule does not say. */
const BUGS: Readonly<Record<string, Filter>> = {
  'take-in': (proposal) => (proposal?.event.event === 'return' ? null : proposal)
}

function filtered(rule: AutomationRule, see: (sample: Sample) => void, filter: Filter): AutomationRule {
  return {
    isUrgent: rule.isUrgent ?? false,
    observe: (sample, state) => {
      see(sample)
      rule.observe(sample, state)
    },
    propose: (state, rules) => filter(rule.propose(state, rules))
  }
}

/** With the bug `replace-lost`, the counters of nodes that are not heard seem to stand still, until the returned function is called. */
export function overlookCounters(bug: string | undefined): () => void {
  const { state, stillFor } = StoreHeartbeat.prototype
  if (bug === 'replace-lost')
    Object.assign(StoreHeartbeat.prototype, {
      state: () => 'still',
      stillFor: () => LONG_MS
    } satisfies Partial<StoreHeartbeat>)
  return () => Object.assign(StoreHeartbeat.prototype, { state, stillFor })
}

export class Automated {
  /** Processes that have stopped using the store, because it has lost data. Their counters stand still, so others may replace them. */
  readonly fenced = new WeakSet<Machine>()
  readonly #network: Network
  /** Whether the first store answers nobody. */
  readonly #isSilent: () => boolean
  readonly #bug: string | undefined
  readonly #failed: (error: unknown) => void
  readonly #machines = new Map<string, Machine>()
  /** Since when each node runs and reaches the store (ms). */
  readonly #livesSince = new Map<string, number>()

  constructor(network: Network, isSilent: () => boolean, bug: string | undefined, failed: (error: unknown) => void) {
    this.#network = network
    this.#isSilent = isSilent
    this.#bug = bug
    this.#failed = failed
    this.#look()
  }

  #look(): void {
    const { time } = this.#network
    for (const machine of this.#machines.values()) {
      const { name, host, alive, paused } = machine
      const reaches = this.#network.isGood(host, KV_HOST) && this.#network.isGood(KV_HOST, host)
      // No counter moves in a silent store, so a node that comes back meanwhile cannot show that it lives.
      const lives = alive && !paused && reaches && !this.fenced.has(machine) && !this.#isSilent()
      if (!lives) this.#livesSince.delete(name)
      else if (!this.#livesSince.has(name)) this.#livesSince.set(name, time.now)
    }
    time.after(LOOK_MS, () => this.#look())
  }

  /** The rules for a node that starts. */
  rulesFor(machine: Machine): AutomationRule[] {
    this.#machines.set(machine.name, machine)
    this.#livesSince.delete(machine.name)
    const bug = BUGS[this.#bug ?? ''] ?? ((proposal) => proposal)
    const quick = (rule: AutomationRule) => {
      if (rule instanceof Balance) return new Balance({ minRequests: 20, samples: 3, window: 300 })
      return rule instanceof Growth ? new Growth({ rest: this.#bug === 'empty-goes' ? 0 : REST }) : rule
    }
    const rules = automationRules().map(quick)
    // A node that has stepped aside wants to be treated as dead.
    const see = ({ me, changesMembers }: Sample) => void (!changesMembers && this.#livesSince.delete(me))
    return rules.map((rule) =>
      filtered(rule, see, (proposal) => {
        if (proposal?.event.event === 'replace' && !proposal.event.text.startsWith(CRASH_LOOP))
          this.#judge(machine.name, proposal.event.subject.split(', '))
        return bug(proposal)
      })
    )
  }

  /** A node that was paused a moment ago may still believe what it saw before. */
  #judge(by: string, gone: readonly string[]): void {
    const living = gone.find((name) => this.#lives(name))
    if (living && this.#lives(by)) this.#failed(new Breach(`${by} replaces ${living}, which lives`))
  }

  #lives(name: string): boolean {
    return this.#network.time.now - (this.#livesSince.get(name) ?? Number.POSITIVE_INFINITY) >= LIVES_MS
  }
}
