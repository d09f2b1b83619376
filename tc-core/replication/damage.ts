// Recognizes the errors that say that stored data is damaged or missing.
import { AFTER_DAMAGE, SeataError } from '../base/errors.ts'

export function isDamage(error: unknown): error is SeataError {
  return error instanceof SeataError && ['SEATA_RECORD_CORRUPT', 'SEATA_SNAPSHOT_CORRUPT'].includes(error.code)
}

/** The message without its advice. */
export const evidenceOf = ({ message }: SeataError): string => message.replace(`. ${AFTER_DAMAGE}`, '')

/** Resolves with the error if `reading` meets damage, and with null if it succeeds. Rejects with other errors. */
export function damageIn(reading: Promise<unknown>): Promise<SeataError | null> {
  return reading.then(
    () => null,
    (error) => (isDamage(error) ? error : Promise.reject(error))
  )
}

/** Null if the value is damaged. */
export function unlessDamaged<T>(decode: () => T): T | null {
  try {
    return decode()
  } catch (error) {
    if (isDamage(error)) return null
    throw error
  }
}
