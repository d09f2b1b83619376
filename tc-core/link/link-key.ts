// The cluster key: a secret that all processes of a cluster may share. Both ends of a link prove that they know it
// without sending it.
// A proof cannot be replayed or sent back: each end signs the other end's random challenge together with its own role.
// An end may accept a second key beside its own, so that the processes can change to a new key one after the other. The
// listening end proves itself first, and the dialling end answers with the same key.

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { type Secret, secretOf, spellingsOf } from '../base/secrets.ts'

export type Side = 'dialler' | 'listener'

const CHALLENGE_BYTES = 16
const NONE = Buffer.alloc(0)

/** One end's part in the handshake of a link. */
export class LinkKey {
  /** The bytes that the other end has to sign; empty if there is no key. */
  readonly challenge: Buffer
  #key: string
  readonly #accepted: readonly string[]
  readonly #side: Side
  #peerChallenge = NONE

  /**
   * @param secret empty: the cluster has no key
   * @param acceptedKey another one that the other end may have; empty if there is none
   */
  constructor(secret: Secret, side: Side, acceptedKey = '') {
    const key = (this.#key = secretOf(secret))
    this.#accepted = (acceptedKey === '' ? [key] : [key, acceptedKey]).flatMap(spellingsOf)
    this.#side = side
    this.challenge = key === '' ? NONE : randomBytes(CHALLENGE_BYTES)
  }

  /** There is no cluster key, so nothing has to be proven. */
  get isUnsecured(): boolean {
    return this.#key === ''
  }

  /** Stores the other end's challenge. Returns the reason why the link must be refused, or null. */
  receiveChallenge(theirs: Buffer): string | null {
    this.#peerChallenge = Buffer.from(theirs)
    if (this.isUnsecured) return theirs.length === 0 ? null : NO_KEY_HERE
    return theirs.length === CHALLENGE_BYTES ? null : NO_KEY_THERE
  }

  get proof(): Buffer {
    return sign(this.#key, this.#side, this.#peerChallenge, this.challenge)
  }

  /** Whether the other end knows a key that is accepted. That key is used from now on. */
  verify(mac: Buffer): boolean {
    const signer = this.#side === 'dialler' ? 'listener' : 'dialler'
    const found = this.#accepted.find((key) => {
      const expected = sign(key, signer, this.challenge, this.#peerChallenge)
      return mac.length === expected.length && timingSafeEqual(mac, expected)
    })
    this.#key = found ?? this.#key
    return found !== undefined
  }
}

function sign(key: string, signer: Side, challenge: Buffer, own: Buffer): Buffer {
  return createHmac('sha256', key).update(`${signer}\n`).update(challenge).update(own).digest()
}

/** The reason that is reported when the other end's proof is wrong. */
export const WRONG_KEY = 'it has another cluster key'
const NO_KEY_HERE = 'it asks for a cluster key, and there is none here'
const NO_KEY_THERE = 'it has no cluster key'

/** Whether a link was refused because the keys of its ends differ. */
export function isKeyRefusal(reason: string): boolean {
  return [WRONG_KEY, NO_KEY_HERE, NO_KEY_THERE].includes(reason)
}
