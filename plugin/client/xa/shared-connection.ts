// One connection that all code of a request uses. It goes back to its pool when the last user has let go.
import type { EventEmitter } from 'node:events'
import type { Link } from './engine.ts'
import { SessionState } from './session-state.ts'

const ignore = () => {}

export class SharedConnection {
  readonly link: Promise<Link>
  readonly session = new SessionState()
  /** The branch to which its statements belong. */
  owner: object | undefined
  /** The branch that has left the connection. It still orders the statements of the remaining users. */
  formerOwner: object | undefined
  /** The connection is closed when its last user has let go. Until then, others may still need it. */
  mustClose = false
  /** Its branch has closed it while it still had users, for example to end a statement. */
  isClosed = false
  #users = 0
  readonly #unused = Promise.withResolvers<void>()

  /** @param lend calls its argument with a connection, which it takes back when that call has ended */
  constructor(lend: (use: (link: Link) => Promise<void>) => Promise<void>) {
    this.link = new Promise((resolve, reject) => {
      lend(async (link) => {
        // Each user may listen for its errors. It may also break when all have released it, and none listens.
        const connection = (link.connection as EventEmitter).setMaxListeners(0).on('error', ignore)
        const destroy = () => {
          this.isClosed = true
          link.destroy()
        }
        resolve({ ...link, destroy })
        await this.#unused.promise
        if (this.mustClose) link.destroy()
        else connection.off('error', ignore)
      }).catch(reject)
    })
  }

  get users(): number {
    return this.#users
  }

  /** Returns a function that lets go. Only its first call counts. */
  use(): () => void {
    let isUsing = true
    this.#users++
    return () => {
      if (isUsing && --this.#users === 0) this.#unused.resolve()
      isUsing = false
    }
  }
}
