// Recognizes a node that crashes again and again. It gets no leads back, because each crash makes its clients wait for
// a failover.
import { type ClusterSettings, settingsOf } from './cluster-settings.ts'
import type { ClusterState } from './cluster-state.ts'

/** This many short lives in a row are a crash loop. */
const SHORT_LIVES = 3
/** The beginning of the text of the event `replace`. By this text, a node recognizes that it is on probation. */
export const CRASH_LOOP = 'it crashes again and again'

/** How long a node that was replaced for its crashes has to run before it gets its share again (ms). */
export function probationMs(settings: Partial<ClusterSettings>): number {
  return settingsOf(settings).replaceAfter * 1_000
}

export function isOnProbation({ members, events }: ClusterState, name: string): boolean {
  if (members.get(name)?.role !== 'replaced') return false
  const replaced = events.findLast(({ event, subject }) => event === 'replace' && subject.split(', ').includes(name))
  return replaced?.text.startsWith(CRASH_LOOP) ?? false
}

/** The processes of one node, as another node has seen them. All times are in ms. */
export class Lives {
  /**
   * The process holds replicas. A process that stops in order gives them up first, so only a crash leaves this true.
   */
  isActive = false
  #writer: bigint | null = null
  /** Unknown for the first process, which may have been running for a long time. */
  #startedAt = Number.NEGATIVE_INFINITY
  #endedAt = 0
  /** How long the last processes ran before they crashed. */
  #lengths: number[] = []

  connected(writer: bigint, now: number): void {
    if (this.#writer !== null && writer !== this.#writer) {
      const length = this.isActive ? Math.max(0, this.#endedAt - this.#startedAt) : Number.POSITIVE_INFINITY
      this.#lengths = [...this.#lengths, length].slice(-SHORT_LIVES)
      this.#startedAt = now
      this.isActive = false
    }
    this.#writer = writer
    this.#endedAt = Number.POSITIVE_INFINITY
  }

  disconnected(now: number): void {
    this.#endedAt = now
  }

  forget(): void {
    this.#lengths = []
  }

  isCrashLoop(now: number, settings: Partial<ClusterSettings>): boolean {
    if (this.#lengths.length < SHORT_LIVES) return false
    const short = probationMs(settings) / 2
    return now - this.#startedAt < short && this.#lengths.every((length) => length < short)
  }
}
