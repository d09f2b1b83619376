// What protects the ports of a process: encryption, logins, rules for Seata clients, and the audit log.

import type { FastifyInstance, FastifyPluginAsync } from 'fastify'
import { type Audit, NO_AUDIT } from '../../tc-core/base/audit.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import type { Config } from '../config/config.ts'
import { acceptedKeys, KeyAccess } from '../security/access/key-access.ts'
import { KnownHosts } from '../security/access/known-hosts.ts'
import type { AuditHealth } from '../security/audit/audit-log.ts'
import type { ClientAdmission } from '../security/clients/client-admission.ts'
import type { Tls, TlsHealth } from '../security/tls/tls.ts'
import type { Shutdown } from '../system/shutdown.ts'
import type { WorkerContext } from './worker-context.ts'

export type { Tls }

/** A part that is not configured is null, and its code is not loaded. */
export interface Security {
  readonly tls: Tls | null
  readonly loginRoutes: FastifyPluginAsync | null
  readonly admission: ClientAdmission | null
  readonly audit: Audit
  /**
   * Refuses requests to the routes of this scope before their bodies are read. Call this before the routes are added.
   */
  guard(scope: FastifyInstance): void
  /** The state of TLS and of the audit log, for `/health/detail`. */
  health(): { readonly tls?: TlsHealth; readonly audit?: AuditHealth }
}

export async function openSecurity(
  config: Config,
  logger: Logger,
  worker: WorkerContext,
  shutdown: Shutdown
): Promise<Security> {
  const auditLog = config.auditLog
    ? (await import('../security/audit/audit-log.ts')).openAuditLog(config, logger)
    : null
  if (auditLog) worker.addAuditLog(auditLog)
  const audit = auditLog ?? NO_AUDIT
  const namesTls = config.tlsCert || config.tlsKey || config.tlsCa || config.tlsClients || config.tls !== 'optional'
  const tls = namesTls ? (await import('../security/tls/tls.ts')).openTls(config, logger, audit) : null
  const file = config.access ? (await import('../security/access-file.ts')).openAccessFile(config.access, logger) : null
  const logins = file && (await import('../security/open-access.ts')).openAccess(config, file, audit, logger)
  const access = logins ?? new KeyAccess(acceptedKeys(config), audit)
  const hosts = new KnownHosts(config, logins !== null, audit)
  const admission =
    file || config.beginRate > 0
      ? (await import('../security/open-clients.ts')).openAdmission(config, file, audit, logger)
      : null
  shutdown.add('audit', async () => {
    tls?.close()
    file?.close()
    await auditLog?.close()
  })
  return {
    tls,
    loginRoutes: logins?.routes ?? null,
    admission,
    audit,
    guard: (scope) => {
      hosts.guard(scope)
      access.guard(scope)
    },
    health: () => ({ ...(tls && { tls: tls.health }), ...(auditLog && { audit: worker.audit }) })
  }
}
