// Decides whether a fragment may grow: it has to fit into the memory of the leader and of every follower.
import type { MemoryBudget } from '../../core/model/memory-budget.ts'
import { type Memory, MemoryLevel, type MemoryUse } from '../../telemetry/memory.ts'

export class Admission implements MemoryBudget {
  readonly #memory: Memory
  readonly #followers: () => MemoryUse | null

  /** @param followers returns the memory use of the fullest follower; null if all have enough memory */
  constructor(memory: Memory, followers: () => MemoryUse | null = () => null) {
    this.#memory = memory
    this.#followers = followers
  }

  /** Null if a transaction may begin. Otherwise the refusal is counted, and the result is the memory that is full. */
  refuseBegin(): MemoryUse | null {
    const full = this.#memory.full ?? this.#followers()
    if (full) this.#memory.refused++
    return full
  }

  get isShort(): boolean {
    return this.#memory.isShort
  }

  get isHalfFull(): boolean {
    return this.#memory.isHalfFull
  }

  get roomBytes(): number {
    return this.#memory.roomPerReplica
  }

  hasRoomFor(bytes: number): boolean {
    return this.#memory.hasRoomFor(bytes) && this.#followers()?.level !== MemoryLevel.Exhausted
  }
}
