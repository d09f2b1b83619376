// Fills the messages and exception codes into the tables of docs/reference/errors.md. Their last column is written there.
import { ERRORS, type ErrorCode } from '../../tc-core/base/errors.ts'
import { exceptionOrdinal } from '../../tc-core/wire/messages/codes.ts'
import { V2_0_0 } from '../../tc-core/wire/messages/version.ts'

const FIRST_CELLS = /^\| `(SEATA_\w+)`[^|]*\|[^|]*\|/gm

export function withMessages(page: string): string {
  return page.replace(FIRST_CELLS, (_, code: ErrorCode) => {
    if (!(code in ERRORS)) throw new Error(`the manual describes ${code}, which does not exist`)
    const entry = ERRORS[code]
    const text = entry.text.replaceAll('%s', '…')
    const message = text === '…' ? '' : `\`${'wrapper' in entry ? `${entry.wrapper}[${text}]` : text}\``
    const hasException = 'exception' in entry && entry.exception !== 'Unknown'
    const exception = hasException ? `, ${entry.exception} (${exceptionOrdinal(entry.exception, V2_0_0)})` : ''
    return `| \`${code}\`${exception} | ${message} |`
  })
}
