// Counts the packed sessions of each application and transaction group.
import type { Session } from '../model/global-session.ts'

type Names = Pick<Session, 'applicationId' | 'transactionServiceGroup'>

export class Applications {
  readonly #groups = new Map<string, Map<string, number>>()

  add({ applicationId, transactionServiceGroup }: Names, change: 1 | -1): void {
    let groups = this.#groups.get(applicationId)
    if (!groups) this.#groups.set(applicationId, (groups = new Map()))
    const count = (groups.get(transactionServiceGroup) ?? 0) + change
    if (count > 0) groups.set(transactionServiceGroup, count)
    else groups.delete(transactionServiceGroup)
    if (groups.size === 0) this.#groups.delete(applicationId)
  }

  *[Symbol.iterator](): Generator<Names & { readonly count: number }> {
    for (const [applicationId, groups] of this.#groups)
      for (const [transactionServiceGroup, count] of groups) yield { applicationId, transactionServiceGroup, count }
  }
}
