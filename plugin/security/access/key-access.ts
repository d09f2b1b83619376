// Without logins, the cluster key alone protects what changes something over HTTP. This recognises requests that are signed with it, and records refusals.

import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Audit } from '../../../tc-core/base/audit.ts'
import { spellingsOf } from '../../../tc-core/base/secrets.ts'
import type { Config } from '../../config/config.ts'
import { addressOf, setCaller, signedCaller } from '../../http/caller.ts'
import { actionOf } from '../../http/route-name.ts'
import { invalid } from '../../system/invalid.ts'
import type { Access } from './access.ts'

export class KeyAccess implements Access {
  readonly #keys: readonly string[]
  readonly #audit: Audit

  /** @param keys of the cluster that are accepted */
  constructor(keys: readonly string[], audit: Audit) {
    this.#keys = keys
    this.#audit = audit
  }

  /** The routes decide themselves whether they need the key. */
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
      if (statusCode === 401) this.#audit.record(refusalOf(request, scope.prefix, addresses.get(request)!))
    })
  }
}

function refusalOf(request: FastifyRequest, prefix: string, from: string) {
  const { xid, name } = request.params as { xid?: string; name?: string }
  const reason = 'it is not signed with the cluster key'
  const action = actionOf(request, prefix)
  return { result: 'refused', action, subject: xid ?? name ?? '', who: '', from, reason } as const
}

/** The keys of the cluster with which requests may be signed. Throws SEATA_OPTION_INVALID. */
export function acceptedKeys({ clusterKey, acceptedClusterKey }: Config): string[] {
  // Everybody would be accepted, although there seems to be a key.
  if (clusterKey === '' && acceptedClusterKey !== '')
    throw invalid('acceptedClusterKey is accepted beside clusterKey, which is missing')
  return [clusterKey, acceptedClusterKey].filter((key) => key).flatMap(spellingsOf)
}
