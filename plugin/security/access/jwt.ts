// JSON Web Tokens that are signed with a shared secret (HS256): those of our own logins, and of Seata's naming server.

import { createHmac, timingSafeEqual } from 'node:crypto'
import { fieldsOf } from '../../../tc-core/base/http-client.ts'

export interface Claims {
  readonly sub?: unknown
  /** Unix time in s. */
  readonly exp?: unknown
  readonly [name: string]: unknown
}

export function signJwt(secret: Buffer, claims: Claims): string {
  const part = (content: object) => Buffer.from(JSON.stringify(content)).toString('base64url')
  const signed = `${part({ alg: 'HS256', typ: 'JWT' })}.${part(claims)}`
  return `${signed}.${signatureOf(secret, signed).toString('base64url')}`
}

/** Returns a token's claims, or null if the token is not signed with the secret, or has expired. */
export function readJwt(secret: Buffer, token: string, now = Date.now()): Claims | null {
  const [head, body, signature = ''] = token.split('.')
  const [given, expected] = [Buffer.from(signature, 'base64url'), signatureOf(secret, `${head}.${body}`)]
  if (given.length !== expected.length || !timingSafeEqual(given, expected)) return null
  const claims = claimsIn(token)
  return Number(claims.exp) * 1_000 > now ? claims : null
}

/** The claims of a token, without checking its signature. */
export function claimsIn(token: string): Claims {
  return partOf(token, 1)
}

export function algorithmOf(token: string): unknown {
  return partOf(token, 0).alg
}

function partOf(token: string, index: number): Claims {
  return fieldsOf<Claims>(Buffer.from(token.split('.')[index] ?? '', 'base64url').toString())
}

function signatureOf(secret: Buffer, text: string): Buffer {
  return createHmac('sha256', secret).update(text).digest()
}
