// Decides which of two peers goes on if they cannot link. The store does not show which one is production and which one
// is a laptop with production's URL, and after a deployment the laptop is even the older one. So what counts is whether
// a peer has served.
import type { ClusterState } from '../metadata/cluster-state.ts'
import type { Peer } from './peers.ts'
import type { StoreHeartbeat } from './store-heartbeat.ts'

/** Time for a running peer to find a new member in the cluster log, and to move its counter in answer (ms). */
const NOTICE_MS = 2_500
/** The same wait for a peer that has joined after this one, which moves its counter from its start (ms). */
const LATER_MS = 600
/** A peer that had to step aside yields to new peers for this long (ms): they may be the next release of the others. */
const OUTSIDER_MS = 600_000

export class Seniority {
  readonly #name: string
  readonly #cluster: ClusterState
  readonly #heartbeats: StoreHeartbeat
  /** The other members that are known to run, or to be gone. */
  #answered = new Set<string>()
  #isMember = false
  #hasServed = false
  #outsiderUntil = 0

  constructor({ name, cluster, heartbeats }: { name: string; cluster: ClusterState; heartbeats: StoreHeartbeat }) {
    this.#name = name
    this.#cluster = cluster
    this.#heartbeats = heartbeats
  }

  /** Another member may be running, although it refuses connections and its counter stands still. */
  get awaitsAnswers(): boolean {
    const { members } = this.#cluster
    if (this.#hasServed || !members.has(this.#name)) return false
    return [...members.keys()].some((name) => name !== this.#name && !this.#answered.has(name))
  }

  /** 1: this peer has led, or was linked to a leader. -1: it had to step aside lately. Otherwise 0. */
  level(now: number): number {
    return now < this.#outsiderUntil ? -1 : Number(this.#hasServed)
  }

  /** @param serves this peer leads, or one of the linked ones does */
  observe(linked: readonly Peer[], serves: boolean): void {
    const heartbeats = this.#heartbeats
    const names = [...this.#cluster.members.keys()]
    const own = names.indexOf(this.#name)
    // Start watching anew on joining. Before that, the others had no reason to move their counters.
    if (own >= 0 && !this.#isMember) for (const name of names) heartbeats.forget(name)
    this.#isMember = own >= 0
    this.#hasServed = this.#isMember && (this.#hasServed || serves)
    const hasAnswered = (name: string, place: number) =>
      this.#answered.has(name) ||
      linked.some((peer) => peer.name === name) ||
      heartbeats.state(name) === 'moving' ||
      heartbeats.stillFor(name) >= (place < own ? NOTICE_MS : LATER_MS)
    this.#answered = new Set(this.#isMember ? names.filter(hasAnswered) : [])
  }

  steppedAside(now: number): void {
    this.#hasServed = false
    this.#outsiderUntil = now + OUTSIDER_MS
  }

  /** This peer has now linked to one for which it had stepped aside, so only the network was at fault. */
  reunited(): void {
    this.#outsiderUntil = 0
  }
}
