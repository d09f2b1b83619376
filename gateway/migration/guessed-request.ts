// A request that goes to an upstream only because of the address in its XID. Another upstream may use that address too,
// so an answer that the transaction does not exist is held back until the others have been asked (the rule
// `proven-finished`).
import { Reader } from '../../tc-core/base/bytes.ts'
import type { LinkRequest } from '../../tc-core/link/contract.ts'
import { failureIn } from '../../tc-core/wire/failure.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { GlobalLockQuery, GlobalReport, readBody } from '../../tc-core/wire/messages/index.ts'
import type { AnyResult } from '../java/java-answer.ts'
import { WrappedRequest } from './wrapped-request.ts'

/**
 * The answer to other requests looks the same at an upstream that does not know the transaction, so they are never sent
 * on a guess.
 */
export function mayBeGuessed(type: number): boolean {
  return type !== GlobalReport.code && type !== GlobalLockQuery.code
}

export class GuessedRequest extends WrappedRequest {
  readonly #unknown: (answer: Buffer) => void

  /** @param unknown gets the answer instead of the client if it says that the transaction does not exist */
  constructor(request: LinkRequest, unknown: (answer: Buffer) => void) {
    super(request)
    this.#unknown = unknown
  }

  override answer(body: Buffer): void {
    const failure = failureIn(body, this.dialect, this.client.version)
    const isUnknown = failure
      ? failure.exception === 'GlobalTransactionNotExist'
      : (readBody(new Reader(body), this.dialect) as unknown as AnyResult).globalStatus === GlobalStatus.Finished
    if (isUnknown) this.#unknown(Buffer.from(body))
    else super.answer(body)
  }
}
