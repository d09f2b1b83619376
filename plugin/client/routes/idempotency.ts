// The header Idempotency-Key, with the statuses of its IETF draft: a repeated request is never committed twice, and
// gets the first response.

import { createHash, hash } from 'node:crypto'
import { Readable } from 'node:stream'
import type { FastifyReply, FastifyRequest, preValidationHookHandler } from 'fastify'
import { type Actions, checkRetention } from '../branches/actions.ts'
import { type Claim, keyInUse, type RequestKeys } from '../branches/request-keys.ts'
import { invalidOption, SeataError } from '../common/errors.ts'
import { checkKeys } from '../common/options.ts'
import type { DatabasePool } from '../databases/database.ts'
import { HAS_WORKED_HEADER } from '../outgoing/headers.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { DEFAULT_BUFFER_LIMIT, readBody, type UpstreamAnswer } from './commit-if.ts'
import type { ExchangeOptions } from './exchange.ts'
import { noteChunk } from './graphql-request.ts'
import { discard, removeHeader, withStatus } from './response.ts'

export interface IdempotencyOptions {
  /** A database that `migrate --mode tcc` has prepared, the same for all routes. Default: the client's `pool`. */
  readonly pool?: DatabasePool | undefined
  /**
   * Names the caller, such as the id of the user. Callers with the same scope can get each other's responses. It runs
   * after all `preHandler` hooks.
   */
  readonly scope: (request: FastifyRequest) => string | number | bigint | Promise<string | number | bigint>
  /** Refuses requests without a key. Default: false. */
  readonly required?: boolean | undefined
  /** How long a key is kept after its commit, in ms. Default: 24 hours. */
  readonly retention?: number | undefined
}

type Stored = Omit<UpstreamAnswer, 'body'> & { readonly body: string }

const DEFAULT_RETENTION_MS = 24 * 3_600_000
const KEY = /^[ -~]{1,255}$/
const SAFE_METHODS = ['GET', 'HEAD', 'OPTIONS']
const ABOUT_TRANSPORT = ['connection', 'keep-alive', 'transfer-encoding', 'content-length', 'trailer']
const NOT_STORED = ['set-cookie', 'date', HAS_WORKED_HEADER, ...ABOUT_TRANSPORT]
const ABOUT_BODY = ['content-type', 'content-length', 'content-encoding', 'etag']

/** Handles the Idempotency-Key of one route. */
export class Idempotency {
  readonly #options: IdempotencyOptions
  readonly #keys: RequestKeys
  readonly #applicationId: string
  readonly #replays = new WeakMap<FastifyReply, Stored>()
  readonly #fingerprints = new WeakMap<FastifyRequest, string>()

  constructor(options: IdempotencyOptions, actions: Actions, applicationId: string) {
    checkKeys('idempotency', options, ['pool', 'scope', 'required', 'retention'])
    if (typeof options.scope !== 'function')
      throw invalidOption('idempotency.scope', 'a function that names the caller')
    checkRetention('idempotency', options.retention ?? DEFAULT_RETENTION_MS)
    this.#options = options
    this.#keys = actions.requestKeys(options.pool)
    this.#applicationId = applicationId
  }

  /**
   * Takes the fingerprint before validators and hooks can add what differs in each attempt, such as an id or the time.
   * A stream is read later, after authentication.
   */
  readonly noteBody: preValidationHookHandler = (request, _reply, done) => {
    if (request.headers['idempotency-key'] === undefined || request.body instanceof Readable) return done()
    fingerprintOf(request).then((fingerprint) => {
      this.#fingerprints.set(request, fingerprint)
      done()
    }, done)
  }

  /** Undefined for a request without a key. */
  async claimOf(request: FastifyRequest): Promise<Claim | undefined> {
    const { scope, required, retention = DEFAULT_RETENTION_MS } = this.#options
    const header = request.headers['idempotency-key']
    if (SAFE_METHODS.includes(request.method) || (header === undefined && !required)) return undefined
    // The draft puts the key in quotes, and most clients do not.
    const key = String(header ?? '').replace(/^"(.*)"$/, '$1')
    if (!KEY.test(key))
      throw new SeataError('SEATA_KEY_INVALID', 'the header Idempotency-Key must have 1 to 255 ASCII characters')
    const caller = await scope(request)
    if (!['string', 'number', 'bigint'].includes(typeof caller) || caller === '' || Number.isNaN(caller))
      throw new TypeError('idempotency.scope must return a text or a number')
    // A later caller may not accept the compression of the first.
    delete request.raw.headers['accept-encoding']
    const id = hash(
      'sha256',
      JSON.stringify([this.#applicationId, request.method, request.routeOptions.url, String(caller), key])
    )
    return { id, fingerprint: this.#fingerprints.get(request) ?? (await fingerprintOf(request)), retention }
  }

  /**
   * Answers with the first response, or resolves with false if the key is new.
   * @param xid the caller's XID. A caller may repeat a call within its transaction
   */
  async replay(reply: FastifyReply, { id, fingerprint }: Claim, xid: string | undefined): Promise<boolean> {
    const row = await this.#keys.find(id).catch((cause) => Promise.reject(unavailable(cause)))
    if (!row) return false
    if (row.fingerprint !== fingerprint)
      throw new SeataError('SEATA_KEY_REUSED', 'this Idempotency-Key belongs to a request with another URL or body')
    if (row.isCommitted && !row.response)
      throw new SeataError(
        'SEATA_KEY_REUSED',
        'the request with this Idempotency-Key failed, but its caller has committed'
      )
    if (!row.response || !(row.isCommitted || row.xid === xid)) throw keyInUse()
    const stored: Stored = JSON.parse(row.response)
    this.#replays.set(reply, stored)
    reply.headers(stored.headers)
    // Hooks expect a text where the handler gave them one. `finishReplay` replaces whatever they make of it.
    reply.code(stored.statusCode).send(Buffer.from(stored.body, 'base64').toString() || undefined)
    return true
  }

  /**
   * For the last `onSend` hook. A stored response has passed the hooks before, so only their headers for this request
   * count.
   */
  finishReplay(reply: FastifyReply, payload: unknown): unknown {
    const stored = this.#replays.get(reply)
    if (!stored) return payload
    discard(payload)
    for (const name of ABOUT_BODY) removeHeader(reply, name)
    for (const [name, value] of Object.entries(stored.headers)) if (!reply.hasHeader(name)) reply.header(name, value)
    reply.code(stored.statusCode).header('idempotent-replayed', 'true')
    return Buffer.from(stored.body, 'base64')
  }

  /**
   * Makes the key the first branch, or rolls back. Resolves with options that also store the response before the
   * commit.
   */
  async claim(
    reply: FastifyReply,
    transaction: ManagedTransaction,
    claim: Claim,
    options: ExchangeOptions
  ): Promise<ExchangeOptions> {
    const { bufferLimit = DEFAULT_BUFFER_LIMIT } = options
    try {
      await Promise.race([
        transaction.run(() => this.#keys.claim(claim)),
        new Promise((resolve) => transaction.onAbort(resolve))
      ])
      transaction.assertOpen()
    } catch (error) {
      await transaction.rollback(error)
      throw error instanceof SeataError ? error : unavailable(error as Error)
    }
    transaction.hasKey = true
    if (!transaction.isLauncher) this.#freeAfterFailure(transaction, claim)
    transaction.commit = () =>
      Promise.reject(
        invalidOption('a request with an Idempotency-Key', 'committed by its response, and not by commit()')
      )
    // Earlier hooks set their headers again for each request.
    const earlier = reply.getHeaders()
    const isStored = ([name, value]: [string, unknown]) =>
      !NOT_STORED.includes(name) && (value !== earlier[name] || ABOUT_BODY.includes(name))
    return {
      ...options,
      outlivesCaller: transaction.isLauncher,
      store: async (answer) => {
        if (answer.body.length > bufferLimit)
          throw new RangeError(`the body is longer than bufferLimit, ${bufferLimit} bytes`)
        const headers = Object.fromEntries(Object.entries(answer.headers).filter(isStored))
        const stored: Stored = { statusCode: answer.statusCode, headers, body: answer.body.toString('base64') }
        const save = () => transaction.withinTimeout(this.#keys.save(claim.id, transaction.xid, JSON.stringify(stored)))
        // A participant's response is replayed before the decision, so work that can still fail must end first.
        if (!transaction.isLauncher) await transaction.complete().catch(() => {})
        if (transaction.isRollbackOnly) return
        // A launcher's response is replayed only after the commit, so it is saved while the XA branches prepare.
        if (transaction.isLauncher)
          transaction.openBranch(this, () => ({ prepare: save, async abort() {}, async settle() {} }))
        else await save()
      }
    }
  }

  /**
   * The caller of a request that has failed without any work may go on, and repeat the request or commit. The key must
   * then be free, as after a rollback. If this fails, the key stays without a response.
   */
  #freeAfterFailure(transaction: ManagedTransaction, { id }: Claim): void {
    const settle = async () => {
      if (transaction.isRollbackOnly && !transaction.forbidsCommit)
        await this.#keys.free(id, transaction.xid).catch(() => {})
    }
    transaction.openBranch(this, () => ({ async prepare() {}, async abort() {}, settle }))
  }
}

function unavailable(cause: Error): SeataError {
  return new SeataError('SEATA_FENCE_UNAVAILABLE', 'the table of idempotency keys cannot be reached', { cause })
}

/**
 * The body of a proxied request is a stream, which is read here and replaced. Uploads are not compared: their
 * boundaries differ in each attempt.
 */
async function fingerprintOf(request: FastifyRequest): Promise<string> {
  const digest = createHash('sha256').update(`${request.url}\n`)
  let { body } = request
  if (/^multipart\//i.test(request.headers['content-type'] ?? '')) return digest.digest('hex')
  if (body instanceof Readable) {
    body = await readBody(body.iterator({ destroyOnReturn: false }), undefined, request.routeOptions.bodyLimit).catch(
      (error) => {
        throw error instanceof RangeError ? withStatus(new Error('the body of the request is too large'), 413) : error
      }
    )
    noteChunk(request, body as Buffer)
    request.body = Readable.from([body], { objectMode: false })
  }
  return digest.update(Buffer.isBuffer(body) ? body : (JSON.stringify(body, inOneOrder) ?? '')).digest('hex')
}

function inOneOrder(_key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return String(value)
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  if (value instanceof URLSearchParams || value instanceof Map || value instanceof Set) return [...value]
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
}
