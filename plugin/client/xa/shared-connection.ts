// One connection that all code of a request uses. It goes back to its pool when the last user has let go.
import type { Link } from './engine.ts'

export class SharedConnection {
  readonly link: Promise<Link>
  /** The branch to which its statements belong. */
  owner: object | undefined
  /** A user has asked for that, but others may still need it. */
  mustClose = false
  #users = 0
  readonly #unused = Promise.withResolvers<void>()

  /** @param lend calls its argument with a connection, which it takes back when that call has ended */
  constructor(lend: (use: (link: Link) => Promise<void>) => Promise<void>) {
    this.link = new Promise((resolve, reject) => {
      lend(async (link) => {
        resolve(link)
        await this.#unused.promise
        if (this.mustClose) link.destroy()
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
