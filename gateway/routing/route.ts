// Finds fragments: all that exist, and the one that an XID names.

import { fragmentOf } from '../../tc-core/wire/xid.ts'
import type { Ring } from './ring.ts'

/** Returns the numbers of all fragments, which count from 0. */
export function allFragments(upstream: { exists(fragment: number): boolean }): number[] {
  const all: number[] = []
  while (upstream.exists(all.length)) all.push(all.length)
  return all
}

/**
 * Returns the fragment that an XID names. If there is no such fragment, another one is chosen, which will answer that
 * the XID is unknown.
 */
export function fragmentOfXid(xid: string, exists: (fragment: number) => boolean, ring: Ring): number {
  const fragment = fragmentOf(xid)
  return fragment >= 0 && exists(fragment) ? fragment : ring.fragmentOf(xid)
}
