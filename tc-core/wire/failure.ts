// Reads from a result why a request failed.
import { Reader } from '../base/bytes.ts'
import { type AnswerCode, type ExceptionName, errorMessage } from '../base/errors.ts'
import { type Dialect, type Field, str16 } from '../base/fields.ts'
import { exceptionName, ResultCode } from './messages/codes.ts'
import { messages } from './messages/index.ts'

export interface Failure {
  readonly exception: ExceptionName
  readonly message: string
  /** Our error code, if it is one that the gateway acts on. */
  readonly code: AnswerCode | undefined
  /** The fragment that guards some of the rows, if the request has failed because that fragment does not serve. */
  readonly lockHome?: number
}

/**
 * The text of this error without its number. Seata's results have no field for our codes, and several errors share an
 * exception, so only the text tells them apart.
 */
const TOO_MANY_TRANSACTIONS = errorMessage('SEATA_TOO_MANY_TRANSACTIONS')

/** The error's text up to the name of the service, and from there to the name of the resource. */
const [RM_BEHIND = '', BEFORE_RESOURCE = ''] = errorMessage('SEATA_RM_BEHIND', '|', '|').split('|')

/** The start of the error's text, without the reason and the closing bracket. */
const STORE_UNAVAILABLE = errorMessage('SEATA_STORE_UNAVAILABLE', '').slice(0, -1)

/**
 * Matches the errors for a home that is silent, or whose store is down. The pattern is anchored at the start, because
 * other errors quote a client's row keys, which could contain the same words.
 */
const ABSENT_HOME = /^\w+\[[\w ]+ xid = \S+ (?:cannot be locked: )?fragment (\d+) (?:(guards them)|that holds some)/

/** Returns null if the request succeeded. */
export function failureIn(result: Buffer, dialect: Dialect, version: number): Failure | null {
  if (result.length < 4 || result[2] !== ResultCode.Failed) return null
  const r = new Reader(result, 3, result.length)
  // In some results, seata-go writes the message in a form of its own.
  const { msg = str16 } = (messages.find(result.readUInt16BE(0))?.fields ?? {}) as { msg?: Field<string> }
  const message = msg.read(r, dialect)
  const exception = exceptionName(r.left > 0 ? r.u8() : 0, version)
  if (message.startsWith(STORE_UNAVAILABLE)) return { exception, message, code: 'SEATA_STORE_UNAVAILABLE' }
  if (isBacklog(message)) return { exception, message, code: 'SEATA_RM_BEHIND' }
  const [, home, isDown] = ABSENT_HOME.exec(message) ?? []
  if (home)
    return {
      exception,
      message,
      code: isDown ? 'SEATA_LOCK_STORE_DOWN' : 'SEATA_LOCK_HOME_SILENT',
      lockHome: Number(home)
    }
  const isFull = message.replace(/\d+/, '') === TOO_MANY_TRANSACTIONS
  return { exception, message, code: isFull ? 'SEATA_TOO_MANY_TRANSACTIONS' : undefined }
}

export function isBacklog(message: string): boolean {
  return message.startsWith(RM_BEHIND)
}

/** The service that a backlog message names. For a remote action, that is not the application which was refused. */
export function serviceBehind(message: string): string {
  return message.slice(RM_BEHIND.length).split(BEFORE_RESOURCE, 1)[0]!
}

export function isLockConflict(exception: ExceptionName | undefined): boolean {
  return exception === 'LockKeyConflict' || exception === 'LockKeyConflictFailFast'
}
