// A request on its way to an upstream, for subclasses that act on its answer before the client gets it.
import type { Dialect } from '../../tc-core/base/fields.ts'
import type { BeginWait, Client, LinkRequest, Refusal } from '../../tc-core/link/contract.ts'

export class WrappedRequest implements LinkRequest {
  readonly #request: LinkRequest

  constructor(request: LinkRequest) {
    this.#request = request
  }

  get client(): Client {
    return this.#request.client
  }
  get fragment(): number {
    return this.#request.fragment
  }
  get dialect(): Dialect {
    return this.#request.dialect
  }
  get codec(): number {
    return this.#request.codec
  }
  get bytes(): Buffer {
    return this.#request.bytes
  }
  get start(): number {
    return this.#request.start
  }
  get end(): number {
    return this.#request.end
  }
  get proposed(): string {
    return this.#request.proposed
  }
  get idempotencyKey(): bigint {
    return this.#request.idempotencyKey
  }
  get isRetry(): boolean {
    return this.#request.isRetry
  }
  get waited(): number {
    return this.#request.waited
  }
  get mayWait(): boolean {
    return this.#request.mayWait ?? false
  }
  get isRemoteAction(): boolean {
    return this.#request.isRemoteAction ?? false
  }
  get isAbandoned(): boolean {
    return this.#request.isAbandoned ?? false
  }
  get trace(): string {
    return this.#request.trace ?? ''
  }
  get origin(): string {
    return this.#request.origin ?? ''
  }

  hop(node: string): void {
    this.#request.hop?.(node)
  }

  delayed(wait: BeginWait): void {
    this.#request.delayed?.(wait)
  }

  keep(): void {
    this.#request.keep()
  }

  answer(body: Buffer): void {
    this.#request.answer(body)
  }

  refuse(reason: Refusal): void {
    this.#request.refuse(reason)
  }
}
