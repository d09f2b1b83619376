// Where a command sends its requests.

import { SeataError } from '../../../tc-core/base/errors.ts'
import { withoutLogin } from '../../../tc-core/base/secrets.ts'

/** @param at `HOST:PORT`, or the URL of our routes, as for HTTPS */
export function urlAt(at: string): string {
  const url = (/^https?:/.test(at) ? at : `http://${at}`).replace(/\/$/, '')
  // A login would not be used, and messages would show it.
  if (!URL.canParse(url) || url.includes('@'))
    throw new SeataError('SEATA_OPTION_INVALID', [
      `--at is ${withoutLogin(at)}, but must be HOST:PORT, without a login`
    ])
  return url
}
