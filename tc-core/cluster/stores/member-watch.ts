// Asks a store about its members from time to time. A Raft group hides the loss of a member from its clients until the next loss stops it.

import type { Clock } from '../../base/runtime.ts'
import type { Storage, StoreMember } from '../../storage/common/port.ts'
import type { StoreHealth } from './store-health.ts'

const ASK_MS = 2_000

export class MemberWatch {
  readonly #storage: Storage
  readonly #clock: Clock
  /** By Raft group: a sharded store has several. */
  #groups: readonly (readonly StoreMember[])[] = []
  #isStopped = false
  #cancel = () => {}

  constructor(storage: Storage, clock: Clock) {
    this.#storage = storage
    this.#clock = clock
  }

  /** To be called when the store is open. An embedded one has no members, and is not asked again. */
  start(): void {
    void this.#storage.members?.()?.then((groups) => {
      this.#groups = groups
      if (!this.#isStopped) this.#cancel = this.#clock.timer(ASK_MS, () => this.start())
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel()
  }

  health(about: Pick<StoreHealth, 'store' | 'trouble' | 'fragments'>): StoreHealth {
    const members = this.#groups.flat()
    const spares = this.#groups.map(spareOf)
    const share = ({ usedBytes, quotaBytes }: StoreMember) => (usedBytes ?? 0) / (quotaBytes ?? Number.MAX_SAFE_INTEGER)
    const [fullest] = members.toSorted((a, b) => share(b) - share(a))
    // If the store works without a majority that this process can see, the addresses of its members are not those that it is reached by.
    const isKnown = spares.length > 0 && (Math.min(...spares) >= 0 || about.trouble !== null)
    return {
      ...about,
      url: this.#storage.url,
      members,
      spare: isKnown ? Math.max(0, Math.min(...spares)) : null,
      usedBytes: fullest?.usedBytes ?? null,
      quotaBytes: fullest?.quotaBytes ?? null
    }
  }
}

/** The healthy voters beyond those that it needs. */
function spareOf(group: readonly StoreMember[]): number {
  const voters = group.filter(({ role }) => role !== 'learner')
  const needed = group.some(({ servesAlone }) => servesAlone) ? 1 : Math.floor(voters.length / 2) + 1
  return voters.filter(({ trouble }) => trouble === null).length - needed
}
