// The command `rescue`.
import { folderOf, isManagedEtcd } from '../../config/options/values.ts'
import { findSurvivors, rescue } from '../../managed-etcd/rescue.ts'
import { invalid } from '../../system/invalid.ts'
import type { Command, Context } from '../common/command.ts'
import { type Flags, optionsOf, withCleanup } from '../common/store-command.ts'
import { agree } from '../common/terminal.ts'

const RISK = `Writes that only the other members had are lost: the last moments, or everything since this member fell behind.
Those transactions may be forgotten, or rolled back although they were committed. If another member can come back, start that instead.`

export function defineRescue(command: Command, { env, terminal }: Context): void {
  command
    .description(
      "Recovers a cluster that has stopped working because it has permanently lost a majority of its etcd servers. Use this command only if the etcd servers are started by the fastify-seata nodes.\n\nStop a surviving node, and run this command on that node's data folder. The node's etcd server can then continue alone. Any writes that had not been replicated to this server are lost."
    )
    .example('rescue --kv etcd:/var/lib/seata')
    .option('--kv <URL>', 'the store of the surviving node, in the form "etcd:DIR" (SEATA_KV)')
    .option('--config <FILE>', 'the configuration file of that node (SEATA_CONFIG)')
    .option('--yes', 'do not ask for confirmation')
    .action(({ yes, ...flags }: Flags) =>
      withCleanup(async (defer) => {
        const { kv } = (await optionsOf(flags, env)).config
        if (!isManagedEtcd(kv)) throw invalid('only a store of the form etcd:DIR can be rescued')
        const survivors = await findSurvivors(folderOf(kv)!, defer)
        for (const { group, folder, others, writtenAt } of survivors) {
          terminal.print(
            `etcd group ${group} has no majority. Its members at ${others.join(', ')} do not answer, and will be removed.`
          )
          terminal.print(`It will continue from ${folder.path}, last written at ${writtenAt.toISOString()}.`)
        }
        terminal.print(RISK)
        await agree(terminal, yes)
        for (const survivor of survivors) await rescue(survivor, defer)
        terminal.print(
          'Rescued. Start this node, and then the lost ones with empty folders. If they report lost data, use fastify-seata accept-loss.'
        )
      })
    )
}
