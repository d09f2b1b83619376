// Interprets the error replies of Redis-compatible nodes: which node leads, and whether a write may have been executed.
//
// | reply | engines | the write was |
// | --- | --- | --- |
// | MOVED slot h:p | RedisRaft, MemoryDB, ElastiCache, EloqKV | not executed |
// | MOVED slot h:p | IceFireDB and all others on uhaha | unknown: also sent if the lead was lost during the write |
// | MOVED h:p | Kiwi | not executed |
// | TRY h:p | SummitDB, redraft, uhaha with --try-errors | not executed |
// | CLUSTERDOWN, NOCLUSTER | RedisRaft, uhaha; Redis while it starts; replicas | not executed |
// | LOADING, READONLY, MASTERDOWN | the same | not executed |
// | CLUSTERDOWN with "leadership lost" or "shutdown" in it | uhaha | unknown |
// | … not leader, not the leader, not cluster leader | Kiwi, uhaha, SugarDB, ZanRedisDB | not executed |
// | Protocol error: invalid bulk length | Redis, above its proto-max-bulk-len | not executed, and never will be |
// | MOVED 0 h:p, ERR unavailable | QuarkDB | unknown: see quarkdb.ts, which never passes them on as they are |
// | TIMEOUT, and everything else | all | unknown |
//
// A write that was not executed is sent to the next node. This is safe even if uhaha's MOVED hides one that was
// executed: an entry of the old leader is committed before all entries of the new one, or never, so the second attempt
// comes after the first. Set-if-absent then reports that the key exists, and the caller compares the values, as after
// any unknown outcome.
import type { StoreFailureKind } from '../../base/store-failure.ts'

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
  if (named) return { done: 'no', leader: addressOf(named[1]!, named[2]!, node) }
  if (NOT_HERE.test(text) && !LOST.test(text)) return { done: 'no', leader: null }
  return { done: TOO_LARGE.test(text) ? 'never' : 'unknown' }
}

/** By the first word of an error reply, which is its code. */
const KINDS: ReadonlyMap<string, StoreFailureKind> = new Map([
  ['OOM', 'full'],
  ['WRONGPASS', 'login'],
  ['NOAUTH', 'login'],
  ['NOPERM', 'login'],
  ['READONLY', 'read-only'],
  ['NOREPLICAS', 'no-writes'],
  ['BUSY', 'locked'],
  ['TIMEOUT', 'unreachable']
])

export function kindOfReply(text: string): StoreFailureKind {
  const [code = ''] = text.replace(/^ERR /, '').split(' ')
  // This code stands for any error of the server's disk, and quotes it.
  if (code === 'MISCONF' && text.includes('No space left')) return 'full'
  return KINDS.get(code) ?? (NAMED.test(text) || NOT_HERE.test(text) ? 'unreachable' : 'other')
}

/** The store lacks the command, or does not allow it. Each product says so in its own words. */
export function isUnknownCommand(text: string): boolean {
  return /(?:unknown|unsupported|invalid) (?:redis )?command|not (?:supported|implemented)|^NOPERM.* command/i.test(
    text
  )
}

/** A node of a Redis Cluster has not executed a command, because its slot has moved, or is moving. */
export class Redirect {
  /**
   * MOVED: `node` has the slot. ASK: if the key exists, `node` has it. TRYAGAIN: the keys of the command are on two
   * nodes.
   */
  readonly kind: 'MOVED' | 'ASK' | 'TRYAGAIN'
  readonly node: string
  readonly text: string

  private constructor(kind: string, node: string, text: string) {
    this.kind = kind as Redirect['kind']
    this.node = node
    this.text = text
  }

  /** Null if this error reply of `node` is no redirect. */
  static of(text: string, node: string): Redirect | null {
    const [, kind, host = '', port] = /^(MOVED|ASK) \d+ (\S*):(\d{1,5})$/.exec(text) ?? /^(TRYAGAIN)\b/.exec(text) ?? []
    return kind ? new Redirect(kind, port ? addressOf(host, port, node) : node, text) : null
  }
}

/** Without a host, the other node is on the same host as `node`. */
function addressOf(host: string, port: string, node: string): string {
  return `${host.replace(/^\[|\]$/g, '') || node.slice(0, node.lastIndexOf(':'))}:${port}`
}

/** A list in which each name is followed by its value. */
export function pairsIn(reply: unknown): Record<string, string | undefined> {
  const items = Array.isArray(reply) ? reply.map(String) : []
  return Object.fromEntries(items.flatMap((name, i) => (i % 2 === 0 ? [[name, items[i + 1]]] : [])))
}
