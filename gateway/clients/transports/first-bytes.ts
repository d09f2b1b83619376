// Tells the protocols of the Seata port apart by the first bytes of a connection.
import { MAGIC_BYTE } from '../../../tc-core/wire/frame.ts'

const HTTP2_PREFACE = 'PRI * HTTP/2'
/** How requests of HTTP/1 begin. */
const HTTP_METHODS = ['GET ', 'HEAD ', 'POST ', 'PUT ', 'PATCH ', 'DELETE ', 'OPTIONS ']

/** The bytes may end within the first word: what follows is checked by the server of that protocol. */
export function protocolOf(first: Buffer): 'seata' | 'grpc' | 'http' | 'undecided' | 'unknown' {
  if (first[0] === MAGIC_BYTE) return 'seata'
  const fits = (start: string) => start.startsWith(first.toString('latin1', 0, start.length))
  const isHttp = HTTP_METHODS.some(fits)
  if (fits(HTTP2_PREFACE)) return isHttp ? 'undecided' : 'grpc'
  return isHttp ? 'http' : 'unknown'
}
