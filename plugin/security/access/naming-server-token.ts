// Identifies the callers of Seata's console routes. Seata's naming server passes on the token that it gave its user: a
// JWT, signed with its `seata.security.secretKey`.
import type { FastifyRequest } from 'fastify'
import { actorOf } from '../../http/caller.ts'
import { readJwt, unverified } from './jwt.ts'

/** The shortest secret that HS256 allows (bytes). Java's library refuses shorter ones. */
const MIN_SECRET = 32
const MAX_NAME = 200

/** The authenticated user, or else the user in the token, whose signature is not checked, or else the address. */
export async function callerOf(request: FastifyRequest): Promise<string> {
  const { subject } = await unverified(tokenOf(request))
  return actorOf(request, nameIn(subject))
}

/**
 * Resolves with the user in a token that the naming server has signed with one of the cluster keys as its secret, or
 * with null if the request has no such token.
 */
export async function namingServerUser(keys: readonly string[], request: FastifyRequest): Promise<string | null> {
  const secrets = keys.filter((key) => /^[A-Za-z0-9+/]+=*$/.test(key)).map((key) => Buffer.from(key, 'base64'))
  const usable = secrets.filter(({ length }) => length >= MIN_SECRET)
  const claims = await readJwt(usable, tokenOf(request))
  return claims && nameIn(claims.sub)
}

function tokenOf({ headers: { authorization = '' } }: FastifyRequest): string {
  return authorization.replace(/^Bearer /, '')
}

function nameIn(sub: unknown): string {
  return typeof sub === 'string' ? sub.trim().slice(0, MAX_NAME) : ''
}
