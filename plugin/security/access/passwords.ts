// Checks passwords: one at a time, because each takes a tenth of a second and 32 MiB, and in the same way whether the
// user exists or not.
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Attempts } from './attempts.ts'
import { isPassword, NOBODY } from './password-hash.ts'
import { sameText, type User } from './schema.ts'

/** The most logins that may wait in the queue. */
export const MAX_WAITING = 50
const BUSY_MS = 5_000
/**
 * Pause after each computation, as a multiple of its time: a flood of logins must leave the processor to the
 * transactions.
 */
const PAUSE = 2

export type Checked =
  | { readonly user: User }
  /**
   * The login is wrong. The value is the user with this name, if one exists. Unknown names are not recorded, because
   * people type passwords into the name field.
   */
  | { readonly wrong: User | undefined }
  /** How long to wait before the next attempt (ms). */
  | { readonly wait: number }

interface Attempt {
  /** The user name, normalized to NFC. */
  readonly name: string
  /** A keyed hash of the name, under which attempts are counted. */
  readonly id: string
  readonly password: string
  readonly address: string
  /** Undefined if no user has this name. */
  readonly user: User | undefined
  /** What the password is compared with. */
  readonly stored: string
  /** An HMAC of the name, the password and the stored hash, keyed with a secret of this process. */
  readonly digest: Buffer
}

export class Passwords {
  readonly #users: () => readonly User[]
  readonly #attempts: Attempts
  /**
   * Counts the attempts that found no shortcut. A shortcut confirms a right password at once, whereas a wrong one is
   * counted only after its computation, and never if the queue is full. To prevent fast guessing, a few misses turn the
   * shortcuts off for that address or user.
   */
  readonly #misses: Attempts
  /** Digests of the last logins. Java clients wait for a second only, and many of them use the same user. */
  readonly #remembered = new Map<string, Buffer>()
  /** The computations in progress. Each is listed under its digest, and under its digest with the address. */
  readonly #running = new Map<string, Promise<Checked>>()
  readonly #secret = randomBytes(32)
  #waiting = 0
  #last: Promise<unknown> = Promise.resolve()

  constructor(users: () => readonly User[], now: () => number = () => performance.now()) {
    this.#users = users
    this.#attempts = new Attempts(now)
    this.#misses = new Attempts(now)
  }

  async check(given: string, password: string, address: string): Promise<Checked> {
    const name = sameText(given)
    // Count by a hash, because unknown names may be long, and thousands of them are kept.
    const id = this.#digestOf(name).toString('base64')
    const wait = this.#attempts.waitOf(id, address)
    if (wait > 0) return { wait }
    const user = this.#users().find((one) => sameText(one.name) === name)
    const stored = user?.password ?? this.#standIn(name)
    const digest = this.#digestOf(JSON.stringify([name, stored, sameText(password)]))
    const attempt = { name, id, password, address, user, stored, digest }
    const checked = await (this.#shortcut(attempt) ?? this.#compute(attempt))
    if ('user' in checked) {
      this.#attempts.know(id, address)
      this.#misses.know(id, address)
      this.#remembered.set(name, digest)
    }
    return checked
  }

  #digestOf(text: string): Buffer {
    return createHmac('sha256', this.#secret).update(text).digest()
  }

  /**
   * Answers from a remembered login, or joins an equal computation in progress; null if there is neither. Many clients
   * may start at the same time, with the same password.
   */
  #shortcut({ name, id, address, user, digest }: Attempt): Checked | Promise<Checked> | null {
    if (this.#misses.waitOf(id, address) > 0) return null
    if (timingSafeEqual(this.#remembered.get(name) ?? this.#secret, digest) && user) return { user }
    const running = this.#running.get(digest.toString('base64'))
    if (!running) this.#misses.fail(id, address)
    return running ?? null
  }

  async #compute({ id, password, address, user, stored, digest }: Attempt): Promise<Checked> {
    const key = digest.toString('base64')
    const own = `${key} ${address}`
    // A repetition of a running attempt reveals nothing new, so it is not counted.
    const again = this.#running.get(own)
    if (again) return again
    if (this.#waiting >= MAX_WAITING) return { wait: BUSY_MS }
    const checked = this.#enqueue(async () => {
      // Check the limit again: other attempts from this address may have failed meanwhile. Only failures count, because
      // many users can share an address.
      const wait = this.#attempts.waitOf(id, address)
      if (wait > 0) return { wait }
      if ((await isPassword(password, stored)) && user) return { user }
      this.#attempts.fail(id, address)
      return { wrong: user }
    })
    const keys = this.#running.has(key) ? [own] : [own, key]
    for (const one of keys) this.#running.set(one, checked)
    return checked.finally(() => {
      for (const one of keys) this.#running.delete(one)
    })
  }

  /**
   * The hash to check for an unknown name. A name always gets the hash of the same real user, so the check takes as
   * long as for a name that exists.
   */
  #standIn(name: string): string {
    const users = this.#users()
    const chance = this.#digestOf(name).readUInt32BE()
    return users[chance % users.length]?.password ?? NOBODY
  }

  #enqueue(work: () => Promise<Checked>): Promise<Checked> {
    this.#waiting++
    let began = 0
    const done = this.#last
      .then(() => {
        began = performance.now()
        return work()
      })
      .finally(() => this.#waiting--)
    const pause = () => sleep(PAUSE * (performance.now() - began))
    this.#last = done.then(pause, pause)
    return done
  }
}
