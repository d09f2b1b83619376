// JSON Web Tokens that are signed with a shared secret (HS256): those of our own logins, and of Seata's naming server.
import type { JWTPayload } from 'jose'

/** The types of `jose` promise more about the claims than it checks. */
export type Claims = Readonly<Record<string, unknown>>

/** Loads the library on demand, since most processes never see a token. */
const jose = () => import('jose')

export async function signJwt(secret: Buffer, claims: JWTPayload): Promise<string> {
  const { SignJWT } = await jose()
  return new SignJWT(claims).setProtectedHeader({ alg: 'HS256', typ: 'JWT' }).sign(secret)
}

/** Resolves with a token's claims, or with null if the token is signed with none of the secrets, or has expired. */
export async function readJwt(secrets: readonly Buffer[], token: string): Promise<Claims | null> {
  const { jwtVerify } = await jose()
  for (const secret of secrets) {
    const verified = await jwtVerify(token, secret, { algorithms: ['HS256'], requiredClaims: ['exp'] }).catch(
      () => null
    )
    if (verified) return verified.payload
  }
  return null
}

/** What a token says of itself, without checking its signature. Empty if the text is no token. */
export async function unverified(token: string): Promise<{ readonly algorithm?: unknown; readonly subject?: unknown }> {
  const { decodeJwt, decodeProtectedHeader } = await jose()
  try {
    return { algorithm: decodeProtectedHeader(token).alg, subject: decodeJwt(token).sub }
  } catch {
    return {}
  }
}
