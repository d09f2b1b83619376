// Interprets the error replies of Redis-compatible nodes: which node leads, and whether a write may have been executed.
//
// | reply | engines | the write was |
// | --- | --- | --- |
// | MOVED slot h:p | RedisRaft, MemoryDB, ElastiCache, EloqKV | not executed |
// | MOVED slot h:p | IceFireDB and all others on uhaha | unknown: also sent when the leadership was lost while the entry was in flight |
// | MOVED h:p | Kiwi | not executed |
// | TRY h:p | SummitDB, redraft, uhaha with --try-errors | not executed |
// | CLUSTERDOWN, NOCLUSTER, LOADING, READONLY, MASTERDOWN | RedisRaft, uhaha; Redis while it starts; replicas | not executed |
// | CLUSTERDOWN with "leadership lost" or "shutdown" in it | uhaha | unknown |
// | … not leader, not the leader, not cluster leader | Kiwi, uhaha, SugarDB, ZanRedisDB | not executed |
// | Protocol error: invalid bulk length | Redis: the value is above its proto-max-bulk-len | not executed, and never will be |
// | TIMEOUT, and everything else | all | unknown |
//
// A write that was not executed is sent to the next node. This is safe even if uhaha's MOVED hides one that was executed: an entry of the old leader
// is committed before all entries of the new one, or never, so the second attempt comes after the first. Set-if-absent then reports that the key
// exists, and the caller compares the values, as after any unknown outcome.

export type Verdict =
  /** Not executed. `leader`: the leader, if the node names it. */
  | { readonly done: 'no'; readonly leader: string | null }
  /** Not executed, and repeating it is useless: the value is too large. */
  | { readonly done: 'never' }
  /** Possibly executed. */
  | { readonly done: 'unknown' }

/** Some engines put ERR before every error, others before none. */
const NAMED = /^(?:ERR )?(?:MOVED(?: \d+)?|TRY) (\S*):(\d{1,5})$/
const NOT_HERE = /^(?:ERR )?(?:CLUSTERDOWN|NOCLUSTER|LOADING|READONLY|MASTERDOWN)\b|\bnot (?:the |cluster )?leader\b/i
const TOO_LARGE = /invalid bulk length/
const LOST = /\blost\b|shut ?down/i

/** Interprets an error reply of `node`. */
export function interpretError(text: string, node: string): Verdict {
  const named = NAMED.exec(text)
  if (named) {
    // Without a host, the leader is on the same host at another port.
    const host = named[1]!.replace(/^\[|\]$/g, '') || node.slice(0, node.lastIndexOf(':'))
    return { done: 'no', leader: `${host}:${named[2]}` }
  }
  if (NOT_HERE.test(text) && !LOST.test(text)) return { done: 'no', leader: null }
  return { done: TOO_LARGE.test(text) ? 'never' : 'unknown' }
}

/** All leaders in a CLUSTER SLOTS reply. A store with one shard has one leader. */
export function leadersIn(slots: unknown, node: string): string[] {
  if (!Array.isArray(slots)) return []
  const own = node.slice(0, node.lastIndexOf(':'))
  const leaders = slots.flatMap((range: unknown) => {
    const [host, port] = Array.isArray(range) && Array.isArray(range[2]) ? range[2] : []
    return Number.isInteger(port) ? [`${String(host ?? '') || own}:${port}`] : []
  })
  return [...new Set(leaders)]
}
