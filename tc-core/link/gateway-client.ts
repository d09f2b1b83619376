// The gateway itself as a client, for requests that none of its clients has sent.

import { formatClientId, GATEWAY_APPLICATION } from '../wire/client-id.ts'
import { V2_0_0 } from '../wire/messages/version.ts'
import type { Client } from './contract.ts'

export const GATEWAY_CLIENT: Client = {
  applicationId: GATEWAY_APPLICATION,
  transactionServiceGroup: 'fastify-seata',
  clientId: formatClientId(GATEWAY_APPLICATION, '0.0.0.0', 0),
  version: V2_0_0
}
