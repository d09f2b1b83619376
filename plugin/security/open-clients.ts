// Opens the rules for Seata clients: the part `clients` of the access file, and the options that limit new
// transactions.
import type { Audit } from '../../tc-core/base/audit.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import type { Config } from '../config/config.ts'
import { invalid } from '../system/invalid.ts'
import type { AccessFile } from './access-file.ts'
import { ClientAdmission } from './clients/client-admission.ts'
import type { ClientRules } from './clients/schema.ts'

/** Returns null if nothing is configured. Throws SEATA_OPTION_INVALID. */
export function openAdmission(
  config: Config,
  file: AccessFile | null,
  audit: Audit,
  logger: Logger
): ClientAdmission | null {
  // Nodes have no port for clients, and need not know the secrets of access keys.
  if (!('port' in config)) return null
  const { beginRate, beginBurst } = config
  const total = beginRate > 0 ? ({ each: 'all', perSecond: beginRate, burst: beginBurst || beginRate } as const) : null
  if (file === null && total === null) return null
  try {
    let rules = file?.content.clients ?? {}
    file?.alsoWatch(secretFiles(rules))
    const admission = new ClientAdmission({ rules, total, audit, logger, clock: systemRuntime })
    file?.onChange(({ clients = {} }) => {
      file.alsoWatch(secretFiles(clients))
      try {
        // The first half of a file can be valid too, and must not open the port to everybody.
        if (rules.allow && !clients.allow)
          throw new Error('clients.allow is gone: to admit every client, restore it, and add the rule {}')
        admission.change(clients)
        rules = clients
      } catch (error) {
        logger.error({ trouble: (error as Error).message }, 'the rules for clients stay as they were')
      }
    })
    return admission
  } catch (error) {
    throw invalid(`${config.access}: ${(error as Error).message}`)
  }
}

function secretFiles({ keys = {} }: ClientRules): string[] {
  return Object.values(keys).flatMap(({ file }) => file ?? [])
}
