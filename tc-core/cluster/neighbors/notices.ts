// Short messages that all nodes send each other every second, for the code that runs the nodes: see plugin/alerts. They
// need no answer, and only the newest one of each node counts.
import type { Clock } from '../../base/runtime.ts'
import { type LinkFrame, Notice } from '../../link/link-frames.ts'

/** A node that has sent nothing for this long is gone (ms). */
const GONE_MS = 2_500

export interface NoticesOptions {
  readonly clock: Clock
  readonly peers: { sendAll(frame: LinkFrame): void }
}

export class Notices {
  readonly #options: NoticesOptions
  /** This node no longer takes part in the cluster: it was removed or replaced, or it stops. */
  isClosed = false
  readonly #newest = new Map<string, { readonly json: string; readonly at: number }>()

  constructor(options: NoticesOptions) {
    this.#options = options
  }

  send(json: string): void {
    this.#options.peers.sendAll({ type: Notice.code, json })
  }

  received(node: string, json: string): void {
    this.#newest.set(node, { json, at: this.#options.clock.steady() })
  }

  /** The newest notice of each living node, by name. */
  get heard(): ReadonlyMap<string, string> {
    const now = this.#options.clock.steady()
    for (const [node, { at }] of this.#newest) if (now - at >= GONE_MS) this.#newest.delete(node)
    return new Map([...this.#newest].map(([node, { json }]) => [node, json]))
  }
}
