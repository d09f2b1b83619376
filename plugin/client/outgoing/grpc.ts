// The XID on calls of @grpc/grpc-js. It works below the app's interceptors, which may add an XID or repeat a call.
// Our own calls to etcd use a bare channel, and so never pass here.
import { AsyncLocalStorage } from 'node:async_hooks'
import { assertBorrowed } from '../../../tc-core/base/borrowed.ts'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { unsupportedVersion } from '../common/errors.ts'
import { type Library, patchLibrary } from '../common/libraries.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import type { Calls } from './calls.ts'
import { failureOf, GRPC_STATUS, httpStatusOf, type Metadata, type Status } from './grpc-status.ts'
import { joinHeaders, XID_SPELLINGS } from './headers.ts'

interface Listener {
  onReceiveMetadata(headers: Metadata): void
  onReceiveMessage(message: unknown): void
  onReceiveStatus(status: Status): void
}

/** It buffers what the app sends before `start`. */
interface GrpcCall {
  start(metadata: Metadata, listener: Listener): void
  cancelWithStatus(code: number, details: string): void
}

interface Channel {
  getTarget(): string
  createCall(...args: unknown[]): GrpcCall
  readonly internalChannel?: { readonly options?: Record<string, unknown> }
}

interface Method {
  readonly requestStream: boolean
  readonly responseStream: boolean
}

/** In an answer, grpc-js names the attempts that its `retryPolicy` has made before. */
const EARLIER_ATTEMPTS = 'grpc-previous-rpc-attempts'
/** Such as `dns:stock:9090`, `dns:///stock:9090` or `ipv4:10.0.0.1:9090,10.0.0.2:9090`. */
const TARGET = /^[^:]+:(?:\/\/[^/]*\/)?(.+)$/

const watchers = new Set<Calls>()

const GRPC: Library = {
  name: '@grpc/grpc-js',
  files: ['build/src/client-interceptors.js'],
  remedy: 'send the values of seata.headers() with each of its calls',
  patch(exports) {
    assertBorrowed('@grpc/grpc-js', exports, ['getInterceptingCall'], unsupportedVersion)
    const getInterceptingCall = exports.getInterceptingCall as (...args: unknown[]) => unknown
    exports.getInterceptingCall = (interceptors: unknown, method: Method, options: unknown, channel: Channel) =>
      getInterceptingCall(interceptors, method, options, watchers.size > 0 ? watchChannel(channel, method) : channel)
  }
}

/** Adds the XID for this client, until the returned function is called. */
export function watchGrpc(calls: Calls, log: Logger): () => void {
  if (calls.origins.size > 0) {
    patchLibrary(GRPC, log)
    watchers.add(calls)
  }
  return () => void watchers.delete(calls)
}

/** Returns the channel for one call of the app. */
function watchChannel(channel: Channel, method: Method): Channel {
  // Keep the caller's async context for the start of the call, and for its listener. An interceptor may start the call
  // later from other code, and a shared connection answers in the context of any of its callers. Without this, the
  // app's callback could make its next call with another request's XID.
  const inCaller = AsyncLocalStorage.snapshot()
  function createCall(...args: unknown[]): GrpcCall {
    const call = channel.createCall(...args)
    for (const calls of watchers) {
      const origin = listedOrigin(channel, calls.origins)
      if (origin) new ListedCall(calls, origin, call, method)
    }
    const start = call.start.bind(call)
    call.start = (metadata, listener) =>
      inCaller(start, metadata, {
        onReceiveMetadata: (headers) => inCaller(() => listener.onReceiveMetadata(headers)),
        onReceiveMessage: (message) => inCaller(() => listener.onReceiveMessage(message)),
        onReceiveStatus: (status) => inCaller(() => listener.onReceiveStatus(status))
      })
    return call
  }
  return Object.create(channel, { createCall: { value: createCall } })
}

/**
 * The origin in `propagateTo` that matches the channel's target, if there is one. A target has no scheme of HTTP, so
 * both `http:` and `https:` match. If the target has several addresses, each must be listed.
 */
function listedOrigin(channel: Channel, origins: ReadonlySet<string>): string | undefined {
  // Behind a proxy, `getTarget` names the proxy.
  const target = channel.internalChannel?.options?.['grpc.http_connect_target'] ?? channel.getTarget()
  const listed = (TARGET.exec(String(target))?.[1] ?? '').split(',').map((address) => {
    const host = /:\d+$/.test(address) ? address : `${address}:443`
    return [`http://${host}`, `https://${host}`]
      .map((url) => URL.parse(url)?.origin ?? '')
      .find((one) => origins.has(one))
  })
  return listed.includes(undefined) ? undefined : listed[0]
}

/** Takes over one call to a listed service, and carries its plan out. */
class ListedCall {
  readonly #calls: Calls
  readonly #origin: string
  readonly #method: Method
  readonly #start: GrpcCall['start']
  readonly #cancel: GrpcCall['cancelWithStatus']
  /** The app, a deadline or a parent call has ended it. */
  #isCancelled = false
  /** Starts the call, while it waits for the outcome of its transaction. */
  #held: (() => void) | undefined

  constructor(calls: Calls, origin: string, call: GrpcCall, method: Method) {
    this.#calls = calls
    this.#origin = origin
    this.#method = method
    this.#start = call.start.bind(call)
    this.#cancel = call.cancelWithStatus.bind(call)
    call.start = (metadata, listener) => this.#carryOut(metadata, listener)
    call.cancelWithStatus = (code, details) => {
      this.#isCancelled = true
      this.#cancel(code, details)
      this.#release()
    }
  }

  #carryOut(metadata: Metadata, listener: Listener): void {
    // A call that is cancelled before its start sends nothing, and only tells the listener its status.
    if (this.#isCancelled || XID_SPELLINGS.some((name) => metadata.get(name).length > 0))
      return this.#start(metadata, listener)
    const plan = this.#calls.plan({ method: 'POST', isListed: true, xids: [], canWait: true })
    switch (plan.kind) {
      case 'join':
        return this.#join(plan.transaction, metadata, listener)
      case 'wait': {
        // The app may change its metadata for the next call.
        const copy = metadata.clone()
        this.#held = AsyncLocalStorage.bind(() => this.#carryOut(copy, listener))
        return void this.#calls.transactions.admit(() => this.#release())
      }
      case 'refuse':
        this.#cancel(
          GRPC_STATUS.indexOf('FAILED_PRECONDITION'),
          `SEATA_TRANSACTION_ENDED: ${plan.transaction.refuseLateWork().message}`
        )
    }
    this.#start(metadata, listener)
  }

  #release(): void {
    const held = this.#held
    this.#held = undefined
    held?.()
  }

  #join(transaction: ManagedTransaction, metadata: Metadata, listener: Listener): void {
    const { requestStream, responseStream } = this.#method
    const sent = metadata.clone()
    for (const [name, value] of Object.entries(joinHeaders(transaction))) sent.set(name, value)
    const call = this.#calls.begin(transaction, this.#origin)
    // A stream may stay open for longer than any transaction.
    if (requestStream || responseStream) call.letCommitPass()
    let headers: Metadata | undefined
    const end = (status: Status) => {
      const header = (name: string) => status.metadata.get(name)[0] ?? headers?.get(name)[0]
      // Like the body of an HTTP answer, a stream is cancelled when the app has read enough.
      const hasReadEnough = responseStream && headers && this.#isCancelled && GRPC_STATUS[status.code] === 'CANCELLED'
      const answer = hasReadEnough ? 200 : httpStatusOf(status, headers !== undefined)
      call.checkAnswer(answer ?? 500, header)
      if (header(EARLIER_ATTEMPTS)) call.repeatAfterFailure()
      if (answer) call.end(answer)
      if (!answer || hasReadEnough) call.end(...failureOf(status))
    }
    this.#start(sent, {
      onReceiveMetadata: (received) => listener.onReceiveMetadata((headers = received)),
      onReceiveMessage: (message) => listener.onReceiveMessage(message),
      onReceiveStatus(status) {
        if (!transaction.outermost.isEnded) end(status)
        listener.onReceiveStatus(status)
      }
    })
  }
}
