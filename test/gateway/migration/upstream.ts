// An upstream that only counts: it begins and ends transactions, and tells the judge. Our own nodes in the tests of moves.

import { Reader } from '../../../tc-core/base/bytes.ts'
import type { LinkRequest, Upstream } from '../../../tc-core/link/contract.ts'
import { readBody } from '../../../tc-core/wire/messages/index.ts'
import type { Machine } from '../../sim/machine.ts'
import { bodyOf } from '../fake-upstream.ts'
import type { Message } from '../java/peer.ts'
import type { Side } from './judge.ts'

export class CountingNodes implements Upstream {
  downstream = null
  readonly tableHomes = null
  readonly #machine: Machine
  readonly #side: Side
  readonly #delay: () => number

  constructor(machine: Machine, side: Side, delay: () => number) {
    this.#machine = machine
    this.#side = side
    this.#delay = delay
  }

  request(request: LinkRequest): void {
    request.keep()
    const { bytes, start, end, dialect, client } = request
    const message = readBody(new Reader(bytes, start, end), dialect) as Message
    this.#machine.time.after(this.#delay(), () => {
      const answer = bodyOf(this.#side.handle(message, client.transactionServiceGroup, request.proposed))
      // The gateway may have been killed meanwhile.
      this.#machine.time.after(this.#delay(), () => this.#machine.enter(() => request.answer(answer)))
    })
  }

  rmServes(): void {}
  rmDrops(): void {}
  clientGone(): void {}
  openFragments = (): number[] => [0]
  serves = () => true
  exists = (fragment: number): boolean => fragment === 0
}
