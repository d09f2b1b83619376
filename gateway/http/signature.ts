// Signs HTTP requests between processes of a cluster, and those of an operator, with the cluster's key.

import { createHmac, timingSafeEqual } from 'node:crypto'
import { spellingsOf } from '../../tc-core/base/secrets.ts'

/** How far the clocks of the caller and this node may differ (ms). */
const MAX_CLOCK_SKEW_MS = 60_000

/**
 * The `authorization` header of a call. It proves that the caller knows the cluster's key, without revealing it, and is
 * valid for this call and for a minute.
 * @param path on the node, for example `/members/n3/leave`
 */
export function authorization(key: string, path: string, now: number, method = 'POST'): string {
  const mac = createHmac('sha256', key).update(`${method} ${path} ${now}`).digest('hex')
  return `Seata ${now}:${mac}`
}

const timeIn = (header: string): number => Number(/^Seata (\d+):/.exec(header)?.[1])

/** The advice for a signature that is refused because of its time; undefined if the time is fine. */
export function clockTrouble(header = ''): string | undefined {
  const ms = Math.abs(Date.now() - timeIn(header))
  if (!(ms > MAX_CLOCK_SKEW_MS)) return undefined
  return `the clocks of the caller and this process differ by ${Math.round(ms / 1_000)} s: synchronize them`
}

export function isAuthorized(key: string, path: string, header: string, method = 'POST'): boolean {
  const at = timeIn(header)
  const given = Buffer.from(header)
  const isSignedWith = (spelling: string) => {
    const expected = Buffer.from(authorization(spelling, path, at, method))
    return given.length === expected.length && timingSafeEqual(given, expected)
  }
  // The comparison is also false if the time is not a number.
  return Math.abs(Date.now() - at) <= MAX_CLOCK_SKEW_MS && spellingsOf(key).some(isSignedWith)
}
