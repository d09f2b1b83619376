// Takes over `reply.send` and `reply.sent`. All replies share the accessors, because V8 slows down an object that has
// accessors of its own.
import type { FastifyReply } from 'fastify'

type Send = FastifyReply['send']

export interface SendWatcher {
  /** While this is true, so is `reply.sent`. Fastify's handlerTimeout and the app then leave the reply alone. */
  isHeld(): boolean
  /** Sees each payload before any wrapper of `reply.send` gets it, even one that is installed later. */
  onSend(payload: unknown): void
}

const WATCHER = Symbol('watches the sending')
const OUTERMOST = Symbol('the outermost send')
type Watched = FastifyReply & { [WATCHER]: SendWatcher; [OUTERMOST]: Send }

const ACCESSORS: PropertyDescriptorMap = {
  sent: {
    configurable: true,
    get(this: Watched) {
      return this[WATCHER].isHeld() || hasLeft(this)
    }
  },
  send: {
    configurable: true,
    get(this: Watched) {
      return this[OUTERMOST]
    },
    set(this: Watched, send: Send) {
      this[OUTERMOST] = (...args) => {
        this[WATCHER].onSend(args[0])
        return send.apply(this, args)
      }
    }
  }
}

/** @param send takes the place of `reply.send` */
export function watchSending(reply: FastifyReply, send: Send, watcher: SendWatcher): void {
  Reflect.set(reply, WATCHER, watcher)
  Object.defineProperties(reply, ACCESSORS).send = send
}

const hasLeft = (reply: FastifyReply): boolean => Reflect.get(Object.getPrototypeOf(reply), 'sent', reply)

/** A view of the reply whose `sent` is true only when the response has really left. */
export function unheld(reply: FastifyReply): FastifyReply {
  return Object.create(reply, { sent: { get: () => hasLeft(reply) } })
}

/** Unlike `reply.then`, this also waits for a response that only counts as sent. */
export function whenLeft(reply: FastifyReply): Promise<void> {
  const { then } = Object.getPrototypeOf(reply)
  const view = {
    raw: reply.raw,
    get sent() {
      return hasLeft(reply)
    }
  }
  return new Promise((resolve, reject) => then.call(view, resolve, reject))
}
