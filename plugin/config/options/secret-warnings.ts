// Warns of secrets that are probably not what their author meant. They are used as given, because other processes may
// have the same mistake.
import { bareSecret } from '../../../tc-core/base/secrets.ts'

/** `${NAME}`, `$NAME`, or `$(NAME)` as in Kubernetes. */
const PLACEHOLDER = /^\$(\{[\w.]+(:.*)?\}|\(\w+\)|[A-Z][A-Z_]+)$/

/**
 * Returns a warning about a secret, or null if it looks right. The warning never contains the secret.
 * @param name how the user wrote the option
 */
export function warningOf(name: string, secret: string): string | null {
  if (secret === '') return `${name} is empty, so it is not used`
  if (bareSecret(secret).trim() === '')
    return `${name} has nothing but white space or quotes. It is used as written, so it is easy to guess`
  if (PLACEHOLDER.test(bareSecret(secret)))
    return `${name} looks like the name of a variable that nothing has replaced. It is used as written, so it is easy to guess`
  if (secret !== bareSecret(secret))
    return `${name} has white space, a line break or quotes around it, which count as part of it when it signs`
  return null
}
