// Server-sent events. Each watched topic is polled once a second, however many readers it has, and is sent when it
// changes.

import { Readable } from 'node:stream'
import type { Operations } from '../../../gateway/operations/operations.ts'
import { safeJson } from '../../../tc-core/base/one-line.ts'
import { type Clock, every } from '../../../tc-core/base/runtime.ts'

export const MAX_STREAMS = 100
const ASK_MS = 1_000
/** The interval of heartbeats. Proxies close connections without traffic, often after a minute. */
const BEAT_MS = 15_000

/** The overview or one transaction, with its newest event and the streams that watch it. */
class Topic {
  event = ''
  readonly watchers = new Set<EventStream>()
  readonly #name: string
  readonly #ask: () => Promise<unknown>
  readonly #stop: () => void
  #asking = false

  constructor(name: string, ask: () => Promise<unknown>, clock: Clock) {
    this.#name = name
    this.#ask = ask
    void this.#update()
    this.#stop = every(clock, ASK_MS, () => void this.#update())
  }

  async #update(): Promise<void> {
    if (this.#asking) return
    this.#asking = true
    const event = await this.#ask().then(
      (data) => eventOf(this.#name, data),
      (error: Error) => eventOf('trouble', { error: error.message })
    )
    this.#asking = false
    if (event === this.event) return
    this.event = event
    for (const watcher of this.watchers) watcher.changed()
  }

  close(): void {
    this.#stop()
  }
}

function eventOf(name: string, data: unknown): string {
  return `event: ${name}\ndata: ${safeJson(JSON.stringify(data))}\n\n`
}

/** The events for one reader. A slow reader gets only the newest state, so nothing piles up. */
class EventStream extends Readable {
  readonly #topics: readonly Topic[]
  readonly #sent: string[] = []
  #isWanted = false
  #beat = false

  constructor(topics: readonly Topic[]) {
    super()
    this.#topics = topics
  }

  override _read(): void {
    this.#isWanted = true
    this.changed()
  }

  changed(): void {
    if (!this.#isWanted) return
    const next = this.#topics.findIndex(({ event }, i) => event !== (this.#sent[i] ?? ''))
    if (next < 0 && !this.#beat) return
    this.#isWanted = this.#beat = false
    if (next >= 0) this.#sent[next] = this.#topics[next]!.event
    this.push(next < 0 ? ':\n\n' : this.#sent[next])
  }

  beat(): void {
    this.#beat = true
    this.changed()
  }

  /** Ends the stream. Later changes are not sent. */
  end(): void {
    this.#isWanted = false
    this.push(null)
  }
}

export class Streams {
  readonly #operations: Pick<Operations, 'overview' | 'transaction'>
  readonly #clock: Clock
  readonly #topics = new Map<string, Topic>()
  readonly #streams = new Set<EventStream>()
  #stopBeats: (() => void) | null = null

  constructor(operations: Pick<Operations, 'overview' | 'transaction'>, clock: Clock) {
    this.#operations = operations
    this.#clock = clock
  }

  /** Opens a stream of the overview and, if `xid` is given, of that transaction. Returns null at MAX_STREAMS. */
  open(xid: string | undefined): Readable | null {
    if (this.#streams.size >= MAX_STREAMS) return null
    const names = ['', ...(xid ? [xid] : [])]
    const topics = names.map((name) => this.#topic(name))
    const stream = new EventStream(topics)
    this.#streams.add(stream)
    this.#stopBeats ??= every(this.#clock, BEAT_MS, () => this.#streams.forEach((one) => void one.beat()))
    for (const topic of topics) topic.watchers.add(stream)
    stream.once('close', () => this.#closed(stream, names))
    return stream
  }

  /** @param xid empty for the overview */
  #topic(xid: string): Topic {
    const known = this.#topics.get(xid)
    if (known) return known
    const topic =
      xid === ''
        ? new Topic('overview', () => this.#operations.overview(), this.#clock)
        : new Topic('transaction', () => this.#operations.transaction(xid), this.#clock)
    this.#topics.set(xid, topic)
    return topic
  }

  #closed(stream: EventStream, names: readonly string[]): void {
    this.#streams.delete(stream)
    for (const name of names) {
      const topic = this.#topics.get(name)!
      topic.watchers.delete(stream)
      if (topic.watchers.size > 0) continue
      topic.close()
      this.#topics.delete(name)
    }
    if (this.#streams.size > 0) return
    this.#stopBeats?.()
    this.#stopBeats = null
  }

  /** Ends all streams. Browsers connect again by themselves, to another gateway if there is a load balancer. */
  close(): void {
    for (const stream of this.#streams) stream.end()
  }
}
