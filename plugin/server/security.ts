// What protects the ports of a process: encryption, logins, rules for Seata clients, and the audit log.

import type { FastifyInstance } from 'fastify'
import { type Audit, NO_AUDIT } from '../../tc-core/base/audit.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import type { Config } from '../config/config.ts'
import { KeyAccess } from '../security/access/key-access.ts'
import { KnownHosts } from '../security/access/known-hosts.ts'
import { openAccessFile } from '../security/access-file.ts'
import { type AuditHealth, openAuditLog } from '../security/audit/audit-log.ts'
import type { ClientAdmission } from '../security/clients/client-admission.ts'
import { acceptedKeys, openAccess } from '../security/open-access.ts'
import { openAdmission } from '../security/open-clients.ts'
import { openTls, type Tls, type TlsHealth } from '../security/tls/tls.ts'
import type { Place } from './worker-context.ts'

export type { Tls }

/** What is not configured is null. */
export interface Security {
  readonly tls: Tls | null
  readonly hasLogins: boolean
  readonly admission: ClientAdmission | null
  readonly audit: Audit
  /** Refuses requests to the routes of this scope before their bodies are read, and adds the login. Call this before the routes are added. */
  guard(scope: FastifyInstance): void
  /** For `/health/detail`. */
  health(): { readonly tls?: TlsHealth; readonly audit?: AuditHealth }
  /** Call this last, because everything else may still record something. */
  close(): Promise<void>
}

/** @param place if this process is one of several workers */
export function openSecurity(config: Config, logger: Logger, place?: Place): Security {
  const auditLog = config.auditLog === '' ? null : openAuditLog(config, logger)
  if (auditLog) place?.hasAuditLog(auditLog)
  const audit = auditLog ?? NO_AUDIT
  const tls = openTls(config, logger, audit)
  const accessFile = config.access === '' ? null : openAccessFile(config.access, logger)
  const logins = openAccess(config, accessFile, audit, logger)
  const access = logins ?? new KeyAccess(acceptedKeys(config), audit)
  const hosts = new KnownHosts(config, logins !== null, audit)
  return {
    tls,
    hasLogins: logins !== null,
    guard: (scope) => {
      hosts.guard(scope)
      access.guard(scope)
    },
    admission: openAdmission(config, accessFile, audit, logger),
    audit,
    health: () => ({ ...(tls && { tls: tls.health }), ...(auditLog && { audit: place?.audit ?? auditLog.health }) }),
    close: async () => {
      tls?.close()
      accessFile?.close()
      await auditLog?.close()
    }
  }
}
