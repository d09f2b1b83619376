// The dialling end of tunnels to one peer. Its addresses may be private, or lead to another process, so they are tried
// one shortly after the other, and the first at which the right process answers is remembered.
import { connect } from 'node:net'
import { parseAddress } from '../../tc-core/base/address.ts'
import { type Opened, openTcp, whenReady } from '../../tc-core/base/open-socket.ts'
import { untraced } from '../../tc-core/base/untraced.ts'
import { type Contact, NO, type Target, tunnelRequest, YES } from './protocol.ts'

/**
 * How long each address is tried before the next one is tried too (ms). All must be tried within the time that a link
 * has to connect.
 */
const HEAD_START_MS = 60

export class Route {
  /** The address that worked last. */
  address: string | undefined
  /** What happened at each address in the last attempt; empty if that succeeded. */
  failure = ''
  readonly #contact: Contact

  constructor(contact: Contact) {
    this.#contact = contact
  }

  /**
   * See OpenSocket. The error has the code ECONNREFUSED if the process seems to have ended.
   * @param direct the node's own port, which is tried last: a firewall may open the Seata port only to clients
   */
  open(target: Target, then: Opened, direct?: string): () => void {
    const known = this.address
    const left = [...new Set([known ?? [], this.#contact.addresses, direct ?? []].flat())]
    const running = new Map<string, () => void>()
    const errors = new Map<string, NodeJS.ErrnoException>()
    let timer: NodeJS.Timeout | undefined
    const giveUp = () => {
      clearTimeout(timer)
      for (const stop of running.values()) stop()
      const failed = [...errors].map(
        ([address, { code, syscall, message }]) => `${address} (${syscall ? code : message})`
      )
      this.failure = [...failed, ...[...running.keys()].map((address) => `${address} (no answer)`)].sort().join(', ')
    }
    const fail = (isGone: boolean) => {
      giveUp()
      this.address = undefined
      then(Object.assign(new Error(`no connection to ${this.failure}`), isGone && REFUSED), null)
    }
    const tryNext = () => {
      clearTimeout(timer)
      const address = left.shift()
      if (address === undefined) return running.size === 0 && fail([...errors.values()].every(isRefusal))
      timer = setTimeout(tryNext, HEAD_START_MS)
      const opened: Opened = (...[error, socket]) => {
        running.delete(address)
        if (error) {
          errors.set(address, error)
          // A failover must not wait for addresses that have never answered.
          return address === known && isRefusal(error) ? fail(true) : tryNext()
        }
        giveUp()
        this.failure = ''
        if (address === direct) return then(null, socket)
        this.address = address
        socket.write(Buffer.of(YES))
        then(null, socket, parseAddress(address)!.host)
      }
      const request = tunnelRequest(target, this.#contact.token)
      running.set(
        address,
        address === direct ? openTcp(parseAddress(address)!, opened) : knock(address, request, opened)
      )
    }
    tryNext()
    return giveUp
  }
}

const REFUSED = { code: 'ECONNREFUSED' } as const

function isRefusal({ code }: NodeJS.ErrnoException): boolean {
  return code === REFUSED.code
}

function knock(address: string, request: Buffer, then: Opened): () => void {
  const socket = untraced(() => connect(parseAddress(address)!))
  socket.write(request)
  socket.once('data', (answer: Buffer) => {
    if (answer.length === 1 && answer[0] === YES) socket.emit('accepted')
    else socket.destroy(Object.assign(new Error('another process answers there'), answer[0] === NO && REFUSED))
  })
  return whenReady(socket, 'accepted', then)
}
