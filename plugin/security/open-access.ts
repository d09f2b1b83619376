// Opens the logins for HTTP, if the access file has any.

import type { Audit } from '../../tc-core/base/audit.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import type { Config } from '../config/config.ts'
import { invalid } from '../system/invalid.ts'
import { HttpAccess } from './access/http-access.ts'
import { acceptedKeys } from './access/key-access.ts'
import { asksForLogin } from './access/schema.ts'
import type { AccessFile } from './access-file.ts'

/** Returns null if everybody may use the HTTP routes. Throws SEATA_OPTION_INVALID. */
export function openAccess(config: Config, file: AccessFile, audit: Audit, logger: Logger): HttpAccess | null {
  if (!asksForLogin(file.content)) {
    logger.warn(
      { file: config.access },
      'the access file has no users, so everybody who reaches the HTTP port may use it'
    )
    file.onChange((rules) => {
      if (asksForLogin(rules))
        logger.error(
          { file: config.access },
          'the access file has users now: restart this process, because until then everybody may use the HTTP port'
        )
    })
    return null
  }
  const isCluster = Boolean(config.nodes || config.link || config.peers)
  if (isCluster && config.clusterKey === '')
    throw invalid('with logins, a cluster needs the option clusterKey: gateways and nodes prove with it who they are')
  return new HttpAccess({ rules: () => file.content, keys: acceptedKeys(config), cluster: config.cluster, audit })
}
