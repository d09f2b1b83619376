// Which Java clients before 1.7 have asked for which rollbacks. Such a client commits afterwards, often through another
// gateway, which must then spare it the error for a failed commit. A new leader has forgotten this, so the client gets
// the error. Later clients send both requests to the gateway in the XID, which knows their connections apart.
import { RecentMap } from '../../base/collections.ts'
import type { Client } from '../../link/contract.ts'
import { V1_7_0 } from '../../wire/messages/version.ts'

const KEPT_XIDS = 2_000
/** The size of the column in Seata's tables. */
const LONGEST_KEPT_XID = 128

export class OwnRollbacks {
  readonly #askedBy = new RecentMap<string, Client>(KEPT_XIDS)

  add(xid: string, client: Client): void {
    if (client.version < V1_7_0 && xid.length <= LONGEST_KEPT_XID) this.#askedBy.set(xid, client)
  }

  has(xid: string, client: Client): boolean {
    const asker = this.#askedBy.get(xid)
    return asker?.version === client.version && withoutPort(asker) === withoutPort(client)
  }
}

/** The port is ignored, because a client process uses a different one for each gateway. */
function withoutPort({ clientId }: Client): string {
  return clientId.slice(0, clientId.lastIndexOf(':'))
}
