// Load control runs in the leader of a fragment, so all gateways send the begins of a listed name to the same fragment.
import type { Upstream } from '../../tc-core/link/contract.ts'
import type { Pending } from '../clients/pending.ts'
import { NAME_AT, NO_FRAGMENT } from './begins.ts'
import { Ring } from './ring.ts'

export class ListedBegins {
  /** The ring of the fragments that the cluster was created with. These are never closed, so a name never moves. */
  #ring = new Ring([])

  /** NO_FRAGMENT if the begin may go anywhere. */
  fragmentOf({ bytes, start, end }: Pending, { listed }: Pick<Upstream, 'listed'>): number {
    if (!listed || listed.names.text === '') return NO_FRAGMENT
    const { names, fragments } = listed
    const name = names.find(bytes.toString('utf8', start + NAME_AT, end))
    if (name === undefined) return NO_FRAGMENT
    if (this.#ring.fragments.length !== fragments) this.#ring = new Ring([...Array(fragments).keys()])
    // Names without a number stay together, because they share a limit if they want the same row.
    return this.#ring.fragmentOf(names.limitOf(name) > 0 ? name : '*')
  }
}
