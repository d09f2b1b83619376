// Tells which option has made a fragment refuse a request. Seata's results have no field for our error codes, so their
// texts are compared with our own table of errors.
import { type AnswerCode, ERRORS } from '../../tc-core/base/errors.ts'

const OPTION_OF_ERROR = {
  SEATA_TOO_MANY_BRANCHES: 'maxBranches',
  SEATA_TOO_MANY_LOCK_KEYS: 'maxLockKeys',
  SEATA_APPLICATION_DATA_TOO_LONG: 'maxApplicationDataBytes',
  SEATA_NAME_TOO_LONG: 'maxNameBytes',
  SEATA_QUEUE_TOO_LONG: 'loadControl',
  SEATA_HOT_ROW: 'loadControl'
} as const satisfies Partial<Record<AnswerCode, string>>

const TEMPLATES = Object.entries(OPTION_OF_ERROR).map(([code, option]) => {
  const { wrapper, text } = ERRORS[code as AnswerCode]
  return { option, parts: `${wrapper}[${text}`.split('%s') }
})

export function limitIn(message: string): string | undefined {
  return TEMPLATES.find(({ parts }) => message.startsWith(parts[0]!) && parts.every((part) => message.includes(part)))
    ?.option
}
