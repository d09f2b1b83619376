// The command `accept-loss`.

import { acceptLoss, type Loss } from '../../../tc-core/backup/loss/accept-loss.ts'
import type { Harmed } from '../../../tc-core/backup/loss/harmed.ts'
import { systemRuntime as clock } from '../../../tc-core/base/runtime.ts'
import { isManagedEtcd, urlsOf } from '../../config/options/values.ts'
import { invalid } from '../../system/invalid.ts'
import type { Command, Context } from '../common/command.ts'
import { type Flags, optionsOf, withCleanup, withStoreOptions } from '../common/store-command.ts'
import { agree } from '../common/terminal.ts'
import { acceptLostWal } from './lost-wal.ts'
import { openSources } from './stores.ts'

const LOST = `More may be missing. Lost transactions get no phase two, lost locks guard no rows, and a transaction whose commit is lost is rolled back.
If newer data exists, bring that back instead.`
const REPAIRING =
  'The repair can still succeed if the missing processes run. Agree only if they have ended: waiting processes then serve again at once.'
const REPLICATING =
  'The database still replicates from another server. If the missing writes arrive after you agree, replication stops for all tables. First let the database apply its relay log, and run STOP REPLICA.'
const MOVED =
  'If a coordinator has used another copy of this data, stop it for good: this store lacks whatever it has done.'

export function defineAcceptLoss(command: Command, { env, terminal }: Context): void {
  const about =
    'If a store loses data that it had confirmed as written, or its data is damaged, the coordinator refuses to use that store. This command lists the transactions that may be harmed, asks for confirmation, and then lets the coordinator use the store again.'
  withStoreOptions(command, about, 'default')
    .example('accept-loss --kv postgres://seata@db/seata')
    .option('--yes', 'do not ask for confirmation')
    .action(({ yes, ...flags }: Flags) =>
      withCleanup(async (defer) => {
        const { config } = await optionsOf(flags, env)
        const { cluster, lockParts } = config
        const options = {
          cluster,
          lockParts,
          clock,
          by: env.USER ?? '',
          agree: (loss: Loss) => {
            // Once the loss is accepted, the cluster log can no longer be recovered from them.
            if (loss.forgottenStores > 0 && !isManagedEtcd(config.kv) && urlsOf(config.stores).length === 0)
              throw invalid('the nodes had further stores: name them with --stores, even if they are empty now')
            terminal.print(describe(loss).join('\n'))
            return agree(terminal, yes)
          }
        }
        const isAccepted =
          (await acceptLostWal(config.kv, options, defer)) ||
          (await acceptLoss({ ...options, ...(await openSources(config, null, defer, terminal.print)) }))
        terminal.print(
          isAccepted
            ? 'The loss is accepted. Restart the coordinator. In a cluster, stop all nodes before you start any, and then restart the gateways.'
            : `No loss is recorded for the cluster ${config.cluster} in this store. A process that still reports one needs a restart.`
        )
      })
    )
}

const STORED = {
  nothing: 'is missing',
  undecided: 'is undecided in the store, and will be rolled back unless its caller still commits',
  commit: 'is committed in the store',
  rollback: 'is rolled back in the store'
}

function lineOf({ xid, stored, told }: Harmed): string {
  if (told.length > 0) return `  The transaction ${xid} ${STORED[stored]}. Confirmed outcome: ${told.join(' and ')}.`
  return `  The open transaction ${xid} ${STORED[stored]}.`
}

function describe(loss: Loss): string[] {
  const { reports, gaps, harmed, forgottenStores, recovered, isEmpty, isRepairing, isReplicating } = loss
  return [
    ...reports.map(
      ({ at, node, url, evidence }) =>
        `${at > 0 ? new Date(at).toISOString() : 'At an unknown time'}, ${node} about ${url}: ${evidence}`
    ),
    ...gaps.flatMap(({ fragment, has, had, forgotten }) => [
      had > has
        ? `Fragment ${fragment} lacks the records ${has + 1} to ${had}.`
        : `Fragment ${fragment} has other records than before.`,
      ...(forgotten > has ? [`  No process remembers the transactions of the records up to ${forgotten}.`] : [])
    ]),
    ...(harmed.length > 0 ? ['These transactions may be harmed. Save this list:', ...harmed.map(lineOf)] : []),
    ...(recovered > 0 ? [`${recovered} changes of the cluster will be recovered from a further store.`] : []),
    ...(forgottenStores > 0
      ? [`Further stores that are given up with all their transactions: ${forgottenStores}.`]
      : []),
    ...(isEmpty ? ['The store is empty: a new cluster will begin, with another storeId.'] : []),
    ...(loss.newStoreId ? [`The store will have the id ${loss.newStoreId}. If you set storeId, use that.`] : []),
    ...(isRepairing ? [REPAIRING] : []),
    ...(isReplicating ? [REPLICATING] : []),
    reports.some(({ kind }) => kind === 'lost') ? LOST : MOVED
  ]
}
