// The settings with which Redis or Valkey loses writes that it has confirmed. What a server does not tell counts as
// safe.
import { pairsIn } from './replies.ts'

/** Products that confirm a write when it is in a replicated log of their own. */
const OWN_LOG = /^(module:name=(redis)?raft\b|os:Amazon MemoryDB)/m

/**
 * @param info the reply to INFO
 * @param config the reply to CONFIG GET *appendfsync*
 */
export function unsafeSettings(info: string, config: unknown, isDurable = false): string[] {
  const found: string[] = []
  // Our keys never expire, so the policies volatile-… spare them.
  const policy = /^maxmemory_policy:(allkeys\S*)/m.exec(info)?.[1]
  if (policy) found.push(`it may evict keys (${policy}): set maxmemory-policy noeviction`)
  if (isDurable || OWN_LOG.test(info)) return found
  const { appendfsync = 'always', 'no-appendfsync-on-rewrite': skipsFlushes } = pairsIn(config)
  if (/^aof_enabled:0/m.test(info)) found.push('it has no append-only file: set appendonly yes')
  if (appendfsync !== 'always') found.push(`it confirms writes before they are on disk: set appendfsync always`)
  if (skipsFlushes === 'yes') found.push('it does not flush during a rewrite: set no-appendfsync-on-rewrite no')
  if (/^connected_slaves:[1-9]/m.test(info))
    found.push('a failover loses what its replicas have not received: use it without replicas')
  return found
}
