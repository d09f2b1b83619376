// Identifies the callers of Seata's console routes. Seata's naming server passes on the token that it gave its user: a
// JWT, signed with its `seata.security.secretKey`.
import type { FastifyRequest } from 'fastify'
import { actorOf } from '../../http/caller.ts'
import { claimsIn, readJwt } from './jwt.ts'

/** The shortest secret that HS256 allows (bytes). Java's library refuses shorter ones. */
const MIN_SECRET = 32
const MAX_NAME = 200

/** The authenticated user, or else the user in the token, whose signature is not checked, or else the address. */
export function callerOf(request: FastifyRequest): string {
  return actorOf(request, nameIn(claimsIn(tokenOf(request)).sub))
}

/**
 * Returns the user in a token that the naming server has signed with the cluster key as its secret. Returns null if the
 * request has no such token.
 */
export function namingServerUser(key: string, request: FastifyRequest): string | null {
  const secret = /^[A-Za-z0-9+/]+=*$/.test(key) ? Buffer.from(key, 'base64') : Buffer.alloc(0)
  const claims = secret.length < MIN_SECRET ? null : readJwt(secret, tokenOf(request))
  return claims && nameIn(claims.sub)
}

function tokenOf({ headers: { authorization = '' } }: FastifyRequest): string {
  return authorization.replace(/^Bearer /, '')
}

function nameIn(sub: unknown): string {
  return typeof sub === 'string' ? sub.trim().slice(0, MAX_NAME) : ''
}
