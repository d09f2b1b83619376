// Clients for the tests of their rules: TMs that sign as Java does, from any loopback address, and a gateway with rules.

import { once } from 'node:events'
import { connect } from 'node:net'
import { ClientAdmission } from '../../../../plugin/security/clients/client-admission.ts'
import type { ClientRules, RateLimit } from '../../../../plugin/security/clients/schema.ts'
import type { AuditRecord } from '../../../../tc-core/base/audit.ts'
import type { Limits } from '../../../../tc-core/base/limits.ts'
import { type Clock, systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { sign } from '../../../../tc-core/wire/signature.ts'
import { RawClient } from '../../../client/raw.ts'
import { start } from '../../../gateway/fake-upstream.ts'
import type { TestContext } from '../../../support/context.ts'
import { recordingLog } from '../../../support/log.ts'

export const GROUP = 'default_tx_group'

export interface Identity {
  readonly applicationId?: string
  readonly group?: string
  readonly version?: string
  readonly extraData?: string
}

const fieldsOf = ({ applicationId = 'orders', group = GROUP, version = '2.0.0', extraData = '' }: Identity) => ({
  ...{ version, applicationId, transactionServiceGroup: group, extraData }
})

export const tm = (identity: Identity = {}) => ({ type: 101, ...fieldsOf(identity) })
export const rm = (resourceIds = '', identity: Identity = {}) => ({ type: 103, ...fieldsOf(identity), resourceIds })

/** What a Java TM sends that has the key and its secret. */
export function signed(ak: string, secret: string, ip = '127.0.0.1', group = GROUP, timestamp = Date.now()): string {
  const digest = sign(secret, group, ip, String(timestamp)).toString('base64')
  return `ak=${ak}\ndigest=${digest}\ntimestamp=${timestamp}\nauthVersion=V4\nvgroup=${group}\nip=${ip}\n`
}

/** @param timer by default, no RM waits for its TM */
export async function startWith(
  t: TestContext,
  rules: ClientRules,
  limits: Partial<Limits> = {},
  total: RateLimit | null = null,
  timer: Clock['timer'] = (_, then) => systemRuntime.timer(0, then)
) {
  const records: AuditRecord[] = []
  const log = recordingLog()
  const audit = { record: (what: AuditRecord) => void records.push(what) }
  const admission = new ClientAdmission({ rules, total, audit, logger: log, clock: { ...systemRuntime, timer } })
  const started = await start(t, limits, 0, admission)
  /** A connection from any address of this machine, which has not registered. */
  const from = async (localAddress = '127.0.0.1') => {
    const socket = connect({ port: started.port, host: '127.0.0.1', localAddress, noDelay: true })
    await once(socket, 'connect')
    const client = new RawClient(socket, {})
    t.teardown(() => client.destroy())
    return client
  }
  return { ...started, admission, records, log, from }
}
