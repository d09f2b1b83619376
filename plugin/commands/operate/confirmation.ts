// What a command asks before it changes transactions: whether the operator is sure, and why.
import type { Action, ActionName } from '../../../tc-core/operator/operator.ts'
import { invalid } from '../../system/invalid.ts'
import { agree, plain } from '../common/terminal.ts'
import type { Call } from './api-command.ts'

/**
 * Rejects unless the operator confirms.
 * @param phrase what the operator must type, because data can become wrong. If it is null, a yes is enough
 */
export async function confirmation({ terminal, values }: Call, phrase: string | null): Promise<void> {
  if (phrase === null) return agree(terminal, values.yes)
  const given = values.confirm ?? (await terminal.ask?.(`Type ${plain(phrase)} to do this: `))
  if (given === undefined) throw invalid(`add --confirm '${phrase}' to do this without a question`)
  if (given === phrase) return
  throw new Error(
    `${values.confirm ? `--confirm is not '${plain(phrase)}'` : 'that is something else'}: nothing was done`
  )
}

export const isFinal = (action: ActionName): boolean => action === 'declare' || action === 'skip'

export function finalText({ outcome }: Pick<Action, 'outcome'>): string {
  const what = outcome ? `The outcome will be: ${outcome.replace('-', ' ')}. ` : ''
  return `${what}This is final. No command can change it afterwards, not even during the hold.`
}

export async function actorOf({ terminal, values }: Call): Promise<{ by: string; reason: string }> {
  const reason = values.reason ?? (await terminal.ask?.('Why? Others will see it: '))
  if (!reason) throw invalid('say why, with --reason TEXT')
  return { by: String(values.by), reason: String(reason) }
}
