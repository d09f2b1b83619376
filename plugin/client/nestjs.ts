// `fastify-seata/nestjs`: the decorator for transactional handlers of NestJS. It imports neither NestJS nor RxJS, so
// that our packages need not name them, and writes the metadata of Nest's own decorators itself.
import '../../tc-core/base/refuse-old-node.ts'
import './routes/plugin.ts'
import { AsyncLocalStorage } from 'node:async_hooks'
import type { FastifyRequest } from 'fastify'
import { invalidOption, SeataError } from './common/errors.ts'
import { withReason } from './common/reasons.ts'
import { AROUND_HANDLER, type RouteTransaction } from './routes/routes.ts'
import type { Transaction } from './transactions/transaction.ts'

interface Observer {
  next(value: unknown): void
  error(error: unknown): void
  complete(): void
}

interface Observable {
  subscribe(observer: Observer): { unsubscribe(): void }
}

type ObservableClass = new (subscribe: (subscriber: Observer & { closed: boolean }) => () => void) => Observable

/** NestJS adds these with the package reflect-metadata. */
const metadata = Reflect as unknown as {
  getMetadata<T>(key: string, target: object): T | undefined
  defineMetadata(key: string, value: unknown, target: object): void
}

/**
 * Runs a handler of a NestJS controller in a global transaction. If it fails or is given up, its work is rolled back,
 * whatever an interceptor or an exception filter answers. See docs/guides/node/frameworks.md.
 * @param transaction as in a route's `config.transaction`
 */
export function Transactional(transaction: RouteTransaction | boolean = true): MethodDecorator {
  return (controller, name) => {
    if (name === undefined) throw invalidOption('the target of @Transactional()', 'a handler, and not its controller')
    // Mark the handler only in a microtask. The method's other decorators have run by then, so their order does not
    // matter. NestJS reads the metadata even later.
    void Promise.resolve().then(() => mark(Reflect.get(controller, name), transaction))
  }
}

/**
 * The transaction of the route that NestJS is running. The client's own context cannot tell that, because in a request
 * from `inject`, it may have the transaction of the calling route.
 */
const ofRoute = new AsyncLocalStorage<Transaction | undefined>()
const aroundHandler = (transaction: Transaction | undefined, call: () => unknown) => ofRoute.run(transaction, call)

function mark(handler: object, transaction: RouteTransaction | boolean): void {
  const change = <T>(key: string, to: (old: T | undefined) => T) =>
    metadata.defineMetadata(key, to(metadata.getMetadata<T>(key, handler)), handler)
  change<object>('__fastify_route_config__', (config) => ({ ...config, transaction, [AROUND_HANDLER]: aroundHandler }))
  if (transaction === false) return
  // The last interceptor is the nearest to the handler, and the last filter is asked first.
  change<object[]>('__interceptors__', (others = []) => [...others, { intercept }])
  change<object[]>('__exceptionFilters__', (others = []) => [...others, new ExceptionWatcher()])
  metadata.defineMetadata('__filterCatchExceptions__', [ExceptionWatcher], ExceptionWatcher)
}

/**
 * Sees the exceptions of guards and interceptors, which do not pass our interceptor. A filter that catches an exception
 * would take it away from the app's filters. So this one only looks at it, when NestJS asks whether its type matches.
 */
class ExceptionWatcher {
  static [Symbol.hasInstance](exception: unknown): boolean {
    ofRoute.getStore()?.refuse(exception)
    return false
  }

  catch(): void {}
}

const runs = new WeakMap<Transaction, HandlerRuns>()

function intercept(
  context: { switchToHttp(): { getRequest(): Partial<FastifyRequest> | undefined } },
  next: { handle(): Observable }
): Observable {
  const request = context.switchToHttp().getRequest()
  if (request?.routeOptions?.config.transaction === undefined || !('transaction' in request)) {
    const text = "@Transactional() needs an HTTP route of Nest's Fastify adapter, with the client's plugin registered"
    throw new SeataError('SEATA_OPTION_INVALID', text)
  }
  const { transaction } = request
  if (!transaction) return next.handle()
  return runs.getOrInsertComputed(transaction, () => new HandlerRuns(transaction)).watch(next.handle())
}

/** The runs of a handler in one request. An interceptor that retries starts several, which share the transaction. */
class HandlerRuns {
  readonly #transaction: Transaction
  #hasResult = false
  #failure: { readonly cause: unknown } | undefined

  constructor(transaction: Transaction) {
    this.#transaction = transaction
  }

  /** @param handler runs the handler for each subscriber */
  watch(handler: Observable): Observable {
    return new (handler.constructor as ObservableClass)((subscriber) => {
      if (this.#failure) return this.#repeatFailure(subscriber)
      let isOver = false
      const subscription = handler.subscribe({
        next: (value) => {
          if (this.#failure) return subscriber.error(this.#failure.cause)
          this.#hasResult = true
          // `take(1)` and `firstValueFrom` unsubscribe while they get the result, which gives nothing up.
          isOver = true
          subscriber.next(value)
          isOver = subscriber.closed
        },
        error: (error) => {
          this.#fail(error)
          subscriber.error(error)
        },
        complete() {
          isOver = true
          subscriber.complete()
        }
      })
      return () => {
        if (!isOver) this.#fail(withReason(new Error('an interceptor has given the handler up')))
        subscription.unsubscribe()
      }
    })
  }

  #fail(cause: unknown): void {
    if (this.#failure) return
    this.#failure = { cause }
    // If the handler has given a result before, that result may still become the answer. `refuse` would let such a
    // success leave although the work is rolled back, whereas `setRollbackOnly` replaces it by an error.
    if (this.#hasResult) this.#transaction.setRollbackOnly(cause)
    else this.#transaction.refuse(cause)
  }

  /** The work of a further run could not commit, so it fails like the first, without calling the handler. */
  #repeatFailure(subscriber: Observer): () => void {
    // An unlimited `retry` must neither block the process, nor go on after the plugin has answered at the timeout.
    const later = setImmediate(() => this.#transaction.signal.aborted || subscriber.error(this.#failure!.cause))
    return () => clearImmediate(later)
  }
}
