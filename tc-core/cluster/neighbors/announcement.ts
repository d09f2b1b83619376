// A piece of information that a node sends to others when it changes, and from time to time in case it was missed.
import type { LinkFrame } from '../../link/link-frames.ts'

export class Announcement {
  readonly #send: (frame: LinkFrame) => void
  /** The frame that was sent last; empty: the next one is sent in any case. */
  #last = ''

  constructor(send: (frame: LinkFrame) => void) {
    this.#send = send
  }

  /** Sends the frame unless it equals the last one. */
  update(frame: LinkFrame): void {
    const text = JSON.stringify(frame)
    if (text === this.#last) return
    this.#last = text
    this.#send(frame)
  }

  /** Makes the next update go out even if nothing has changed, because the last one may have been missed. */
  expire(): void {
    this.#last = ''
  }
}
