// The command `accept-loss`.

import { acceptLoss } from '../../../tc-core/backup/loss/accept-loss.ts'
import type { Plan } from '../../../tc-core/backup/loss/plan.ts'
import { systemRuntime as clock } from '../../../tc-core/base/runtime.ts'
import { isManagedEtcd, urlsOf } from '../../config/options/values.ts'
import { invalid } from '../../system/invalid.ts'
import type { Command, Context } from '../common/command.ts'
import { type Flags, optionsOf, withCleanup, withStoreOptions } from '../common/store-command.ts'
import { agree } from '../common/terminal.ts'
import { describeLoss, lossAsJson, nextStep } from './loss-list.ts'
import { acceptLostWal } from './lost-wal.ts'
import { openSources } from './stores.ts'

export function defineAcceptLoss(command: Command, { env, terminal }: Context): void {
  const about =
    'If a store loses data that it had confirmed as written, or its data is damaged, the coordinator refuses to use that store. This command lists what needs a person, and asks for confirmation. It then applies every decision that is still known, and lets the coordinator use the store again.'
  withStoreOptions(command, about, 'default')
    .example('accept-loss --kv postgres://seata@db/seata')
    .option('--yes', 'do not ask for confirmation')
    .option('--json', 'print the list as JSON, with the transactions that need nothing')
    .action(({ yes, json, ...flags }: Flags) =>
      withCleanup(async (defer) => {
        const { config } = await optionsOf(flags, env)
        const { cluster, lockParts } = config
        const options = {
          cluster,
          lockParts,
          clock,
          by: env.USER ?? '',
          agree: ({ loss }: Plan) => {
            // Once the loss is accepted, the cluster log can no longer be recovered from the further stores.
            if (loss.forgottenStores > 0 && !isManagedEtcd(config.kv) && urlsOf(config.stores).length === 0)
              throw invalid('the nodes had further stores: name them with --stores, even if they are empty now')
            for (const line of json ? lossAsJson(loss) : describeLoss(loss)) terminal.print(line)
            return agree(terminal, yes)
          }
        }
        const plan =
          (await acceptLostWal(config.kv, options, defer)) ??
          (await acceptLoss({ ...options, ...(await openSources(config, null, defer, terminal.print)) }))
        const none = `No loss is recorded for the cluster ${config.cluster} in this store, and its data shows none. A process that still reports one keeps doing so until it ends.`
        if (!plan) for (const line of json ? lossAsJson(null) : [none]) terminal.print(line)
        else if (!json) terminal.print(`The loss is accepted. ${nextStep(plan.loss)}`)
      })
    )
}
