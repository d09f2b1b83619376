// The answers of Seata's console: Result, SingleResult and PageResult in Java.
import type { Incomplete } from '../../../gateway/operations/operations.ts'

export interface Result {
  readonly code: string
  readonly message: string
  readonly success: boolean
}

export interface SingleResult<T> extends Result {
  readonly data: T | null
}

export interface PageResult<T> extends Result {
  readonly pageNum: number
  /** Equals `pageNum`. Java's class has this number under both names. */
  readonly currPage: number
  readonly pageSize: number
  readonly total: number
  readonly pages: number
  readonly data: readonly T[]
}

const GOOD = { code: '200', message: 'success', success: true } as const

/** Thrown if a request cannot be carried out. The caller gets the message as the reason. */
export class Refused extends Error {}

export function single<T>(data: T | null = null, message: string = GOOD.message): SingleResult<T> {
  return { ...GOOD, message, data }
}

/**
 * Builds a refusal with the code 409. Seata's page shows our message only if the HTTP status is 200 and the page has no
 * text of its own for the code. It has such texts for 400, 404 and 500.
 */
export function refusal(message: string): SingleResult<null> {
  return { code: '409', message, success: false, data: null }
}

export interface PageNumbers {
  readonly pageNum: number
  readonly pageSize: number
}

/** @param missing why the list is not complete */
export function page<T>(
  data: readonly T[],
  total: number,
  { pageNum, pageSize }: PageNumbers,
  missing: readonly string[] = []
): PageResult<T> {
  const message = missing.length > 0 ? `incomplete: ${missing.join('; ')}` : GOOD.message
  const pages = Math.ceil(total / pageSize)
  return { ...GOOD, message, pageNum, currPage: pageNum, pageSize, total, pages, data }
}

/** Lists the reasons why a list of transactions is incomplete. */
export function missingIn({ unavailable, reasons }: Incomplete): readonly string[] {
  return reasons ?? unavailable.map((fragment) => `fragment ${fragment} does not answer`)
}
