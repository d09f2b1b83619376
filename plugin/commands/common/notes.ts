// The notes and warnings that a server prints about its arguments, at its start and with --check.
import type { Note } from '../../config/seata/row.ts'
import { weakTlsWarnings } from '../../config/weak-tls.ts'
import type { Arguments } from './arguments.ts'

export function notesOf({ config, unknownVariables, notes }: Arguments): Note[] {
  const warning = (text: string): Note => ({ level: 'warn', text })
  const unknown = unknownVariables.map((name) => warning(`the variable ${name} is not an option and is ignored`))
  return [...unknown, ...notes, ...weakTlsWarnings(config).map(warning)]
}
