// Without logins, only the cluster key protects the HTTP routes that change something. This class recognizes requests
// that are signed with the key, and records refusals.

import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Audit } from '../../../tc-core/base/audit.ts'
import { spellingsOf } from '../../../tc-core/base/secrets.ts'
import type { Config } from '../../config/config.ts'
import { addressOf, setCaller, signedCaller } from '../../http/caller.ts'
import { refusedRequest } from '../../http/route-name.ts'
import { invalid } from '../../system/invalid.ts'

export class KeyAccess {
  readonly #keys: readonly string[]
  readonly #audit: Audit

  /** @param keys the cluster keys that are accepted */
  constructor(keys: readonly string[], audit: Audit) {
    this.#keys = keys
    this.#audit = audit
  }

  /** Identifies signed requests in a scope, but refuses none: each route decides whether it needs the key. */
  guard(scope: FastifyInstance): void {
    // The connection may be closed by the time of the answer, and then its address is not known any more.
    const addresses = new WeakMap<FastifyRequest, string>()
    scope.addHook('onRequest', async (request) => {
      addresses.set(request, addressOf(request))
      for (const key of this.#keys) {
        const caller = signedCaller(key, request)
        if (caller) return setCaller(request, caller)
      }
    })
    scope.addHook('onResponse', async (request, { statusCode }) => {
      const reason = 'it is not signed with the cluster key'
      if (statusCode === 401) this.#audit.record(refusedRequest(request, scope.prefix, reason, addresses.get(request)))
    })
  }
}

/** The keys of the cluster with which requests may be signed. Throws SEATA_OPTION_INVALID. */
export function acceptedKeys({ clusterKey, acceptedClusterKey }: Config): string[] {
  // Otherwise every request would be accepted, although a key seems to be set.
  if (clusterKey === '' && acceptedClusterKey !== '')
    throw invalid('acceptedClusterKey is accepted beside clusterKey, which is missing')
  return [clusterKey, acceptedClusterKey].filter((key) => key).flatMap(spellingsOf)
}
