// What the routes of logins and logouts work with.
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Audit } from '../../../tc-core/base/audit.ts'
import type { Identities } from './identity.ts'
import type { Policy } from './policy.ts'
import type { SharedLogouts } from './shared-logouts.ts'

export interface LoginOptions {
  readonly policy: Policy
  readonly identities: Identities
  readonly logouts: SharedLogouts
  readonly audit: Audit
  /** A hook for the routes that sign or read a browser's login. It answers while a peer lacks the key for that. */
  readonly needsKey: (request: FastifyRequest, reply: FastifyReply) => Promise<FastifyReply | undefined>
}
