// The error for an option, a file or a value that cannot be used.
import { SeataError } from '../../tc-core/base/errors.ts'

export function invalid(text: string): SeataError {
  return new SeataError('SEATA_OPTION_INVALID', [text])
}
