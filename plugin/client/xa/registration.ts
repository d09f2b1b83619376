// The registration of a branch at the coordinator.
//
// A launcher does not wait for it, because only the prepare needs the answer, and no commit is sent without that. The
// coordinator then stores it with the transaction's next request, such as the registration of a called service, which
// saves a flush. A participant waits, so that it does no work for a transaction that has ended. A launcher also waits on
// MySQL, which needs the branch's id to begin, and with Seata's server, which commits in the order of registration.
import type { SeataError } from '../common/errors.ts'
import type { Branch } from '../connection/resource.ts'
import type { ManagedTransaction, TransactionRequests } from '../transactions/transaction.ts'

const ignore = () => {}

export class Registration {
  /** Set when the coordinator has stored the branch. */
  branch: Branch | undefined
  readonly #answer: Promise<Branch>
  readonly #transaction: ManagedTransaction
  readonly #requests: TransactionRequests

  constructor(answer: Promise<Branch>, transaction: ManagedTransaction, requests: TransactionRequests) {
    this.#answer = answer.then((branch) => (this.branch = branch))
    this.#answer.catch(ignore)
    this.#transaction = transaction
    this.#requests = requests
  }

  onFailure(listener: (error: SeataError) => void): void {
    this.#answer.catch(listener)
  }

  /** Waits for the answer. Rejects at the transaction's timeout. */
  hurry(): Promise<Branch> {
    const transaction = this.#transaction
    // Any request for which a client waits makes the coordinator flush at once.
    this.#requests.status(transaction.xid).catch(ignore)
    const endWait = transaction.callLog.awaitCoordinator()
    return transaction.withinTimeout(this.#answer).finally(() => endWait(false))
  }
}
