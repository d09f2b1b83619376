// Tokens for programs. They are long and random, so a fast hash of them can be stored.
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto'

/** Lets secret scanners recognize our tokens. */
export const TOKEN_PREFIX = 'seata_'
const TOKEN_BYTES = 32

export function createToken(): string {
  return `${TOKEN_PREFIX}${randomBytes(TOKEN_BYTES).toString('base64url')}`
}

export function hashToken(token: string): string {
  return `sha256:${createHash('sha256').update(token).digest('hex')}`
}

export function isTokenHash(text: string): boolean {
  return /^sha256:[0-9a-f]{64}$/.test(text)
}

export function findToken<Entry extends { readonly hash: string }>(
  entries: readonly Entry[],
  token: string
): Entry | undefined {
  const given = Buffer.from(hashToken(token))
  return entries.find(({ hash }) => timingSafeEqual(Buffer.from(hash), given))
}
