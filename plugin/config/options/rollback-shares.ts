// The option `alertRollbacks`: the share of rollbacks at which each transaction name gets a warning.
import { isTransactionName, splitNames } from '../../../tc-core/base/transaction-names.ts'

/** A share in percent, or `off` for no warning. */
export type RollbackShare = number | 'off'
export type RollbackShares = (name: string) => RollbackShare

/** Some rollbacks are normal, so by default a name gets a warning only if nearly all its transactions roll back. */
const DEFAULT_PERCENT = 90
const ITEM = /^(.+?)\s*=\s*(?:off|(100|[1-9]\d?)\s*%?)$/i

function itemOf(text: string): [name: string, share: RollbackShare] | null {
  const [, name, percent] = ITEM.exec(text) ?? []
  // A name with an equals sign is most likely two items without an ASCII comma between them.
  if (!name || !isTransactionName(name) || /=\s*(off|[\d%]+)[\s，；、]/i.test(name)) return null
  return [name, percent ? Number(percent) : 'off']
}

export function isListOfShares(list: string): boolean {
  return splitNames(list).every((text) => itemOf(text) !== null)
}

/** As in `loadControl`, a later item wins, and `purchase` also stands for Java's `purchase(int)`. */
export function rollbackSharesOf(list: string): RollbackShares {
  const items = splitNames(list).map(itemOf)
  const shares = new Map(items.filter((item) => item !== null))
  return (name) => shares.get(name) ?? shares.get(name.split('(', 1)[0]!) ?? shares.get('*') ?? DEFAULT_PERCENT
}
