// A tunnel leads through the Seata port of a peer to a port of its node, so that firewalls and containers need no
// further ports. It only replaces the TCP connection: TLS and the proof of the key run inside it.
//
//   dialler:  TUNNEL | u8 target | the token of the process
//   listener: YES, or NO if it is another process
//   dialler:  YES, unless it has reached the process at another address meanwhile

/** Neither Seata's protocol nor HTTP or TLS begins with this byte. */
export const TUNNEL = 0xfe
export const TARGETS = ['link', 'http'] as const
export type Target = (typeof TARGETS)[number]
export const TOKEN_BYTES = 16
export const REQUEST_BYTES = 2 + TOKEN_BYTES
export const YES = 1
export const NO = 0

/** How a peer is reached. */
export interface Contact {
  /** A random token, in hex. Only processes that read the store know it, so Seata's clients cannot open a tunnel. */
  readonly token: string
  /** The `host:port` addresses that may lead to the peer's Seata port, the most direct first. */
  readonly addresses: readonly string[]
}

export function tunnelRequest(target: Target, token: string): Buffer {
  return Buffer.concat([Buffer.of(TUNNEL, TARGETS.indexOf(target)), Buffer.from(token, 'hex')])
}
