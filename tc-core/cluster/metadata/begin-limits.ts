// Limits of load control that an operator sets while the cluster runs, as in `loadControl.purchase=1`. They are stored
// like other settings, which earlier versions skip, and take precedence over the option.
import { isTransactionName, ListedNames, MAX_BEGIN_LIMIT, splitNames } from '../../base/transaction-names.ts'

export const LIMIT_PREFIX = 'loadControl.'
export const LIMIT_TEXT = 'Maximum number of transactions called NAME that may run at once. Set 0 to remove the limit.'
/** Stored instead of a number that the option gives anyway, so that a later change of the option has an effect. */
export const AS_IN_OPTION = 2 ** 32
export const MAX_SET_LIMITS = 100
const MAX_NAME_LENGTH = 256

/** The transaction name in the name of a setting; undefined for other settings. */
export function limitedName(setting: string): string | undefined {
  return setting.startsWith(LIMIT_PREFIX) ? splitNames(setting.slice(LIMIT_PREFIX.length)).join(', ') : undefined
}

/** Why a limit cannot be set; null if it can. */
export function refuseLimit(name: string, value: number): string | null {
  if (splitNames(name).length !== 1 || name === '*' || name.length > MAX_NAME_LENGTH || !isTransactionName(name))
    return `${LIMIT_PREFIX} must be followed by one transaction name, as in ${LIMIT_PREFIX}purchase=1`
  return Number.isInteger(value) && value >= 0 && value <= MAX_BEGIN_LIMIT
    ? null
    : `${LIMIT_PREFIX}${name} must be a whole number from 1 to ${MAX_BEGIN_LIMIT}, or 0 to lift the limit`
}

export function withLimits(option: ListedNames, set: ReadonlyMap<string, number>): ListedNames {
  return new ListedNames([option.text, ...[...set].map(([name, limit]) => `${name}=${limit}`)].join('\n'))
}

/** The limits as settings. */
export function limitSettings({ limits }: ListedNames): Record<string, number> {
  return Object.fromEntries([...limits].flatMap(([name, limit]) => (limit > 0 ? [[LIMIT_PREFIX + name, limit]] : [])))
}
