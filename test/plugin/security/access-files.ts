// Access files for tests, with a user, a password and a token for each role.

import { scryptSync } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Role } from '../../../plugin/http/caller.ts'
import type { HttpRules, User } from '../../../plugin/security/access/schema.ts'
import { createToken, hashToken } from '../../../plugin/security/access/tokens.ts'
import type { TestContext } from '../../support/context.ts'
import { temporaryDirectory } from '../../support/directory.ts'

export const PASSWORD = 'correct horse: "battery" stäple'

export const TOKENS: Readonly<Record<Role, string>> = {
  viewer: createToken(),
  operator: createToken(),
  admin: createToken()
}

/** Quick to check, unlike real ones. */
const SALT = Buffer.from('0123456789abcdef')
const base64 = (bytes: Buffer) => bytes.toString('base64').replace(/=+$/, '')
const hash = `$scrypt$ln=4,r=8,p=1$${base64(SALT)}$${base64(scryptSync(PASSWORD, SALT, 32, { N: 2 ** 4 }))}`
const roles = Object.keys(TOKENS) as Role[]

export const userOf = (name: string, role: Role, password = hash): User => ({ name, role, password })

/** The users are called vera, oleg and ada. */
export const RULES = {
  users: [userOf('vera', 'viewer'), userOf('oleg', 'operator'), userOf('ada', 'admin')],
  tokens: roles.map((role) => ({ name: `${role}-tool`, role, hash: hashToken(TOKENS[role]) }))
} satisfies HttpRules

export function accessFile(t: TestContext, rules: HttpRules | string = RULES): string {
  const path = join(temporaryDirectory(t), 'access.yaml')
  writeFileSync(path, typeof rules === 'string' ? rules : JSON.stringify(rules))
  return path
}

export const bearer = (token: string) => ({ authorization: `Bearer ${token}` })
