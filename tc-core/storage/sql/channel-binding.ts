// Enforces `channel_binding=require`, which the driver lacks. The server must then prove, within this very TLS
// connection, that it knows the password. That protects the password even if no certificate is checked.
import type { Client } from 'pg'
import { SetupError } from './dialect.ts'

const BOUND = 'SCRAM-SHA-256-PLUS'

/** Call this before `connect`, for a client with the option `enableChannelBinding`. */
export function requireChannelBinding({ connection }: Client): void {
  let isProved = false
  // These listeners run before the driver's, which then find the socket closed.
  const refuse = (what: string) => {
    connection.stream.destroy()
    connection.emit('error', new SetupError(`the URL has channel_binding=require, but the server ${what}`))
  }
  for (const request of ['authenticationCleartextPassword', 'authenticationMD5Password'])
    connection.prependListener(request, () => refuse('asks for the password without SCRAM'))
  connection.prependListener('authenticationSASL', ({ mechanisms }: { mechanisms: string[] }) => {
    if (!mechanisms.includes(BOUND)) refuse(`does not offer ${BOUND}`)
  })
  // The driver checks this proof. If it is wrong, the driver reports an error, but would still send a pool's statement.
  connection.once('authenticationSASLFinal', () => (isProved = true))
  connection.on('error', () => (isProved = false))
  connection.prependOnceListener('readyForQuery', () => isProved || refuse('has not proved that it knows the password'))
}
