// Why a node refuses a command of an operator.

export interface Refused {
  /** `unknown`: there is no such node. `invalid`: it can never be done. */
  readonly refused: 'unknown' | 'invalid' | 'not now'
  /** For people. */
  readonly reason: string
}

export function notNow(reason: string): Refused {
  return { refused: 'not now', reason }
}

/** This node does not know enough about the cluster, or is no longer part of it. */
export const NOT_A_MEMBER = notNow(
  'the node that was asked is not a member of the cluster, or has not joined it yet: ask another'
)
