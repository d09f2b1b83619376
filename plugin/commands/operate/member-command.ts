// The commands with which an operator changes a cluster: `fastify-seata drain|leave|promote NAME` and
// `confirm-upgrade`. Each is a request to any node, directly or through a gateway.
import { setTimeout as sleep } from 'node:timers/promises'
import { CONFIRM_UPGRADE } from '../../admin/cluster/cluster-paths.ts'
import type { Command, Context } from '../common/command.ts'
import { type ActorOptions, type ServerOptions, withActor, withServer } from './common-options.ts'
import { credentialsOf } from './credentials.ts'
import { NodeClient } from './node-client.ts'
import { serverOf } from './server-address.ts'

const DRAIN_POLL_MS = 500

const HELP: Readonly<Record<string, string>> = {
  drain:
    'Moves all work from a node to the other nodes, and waits until that is done. You can then remove the node with "leave", or put it back to work with "promote".',
  leave:
    'Permanently removes a node from the cluster. You can remove a node that is down, a node that you have emptied with "drain", or a learner (a node that only keeps copies of the data).\n\nWhen a peer or gateway fails, the coordinator reports it as lost and raises an alert. If that process will not come back, run "leave" with its name to clear the alert.',
  promote:
    'Allows a node to process transactions. Use this command for a node that you have emptied with "drain", or for a learner (a node that only keeps copies of the data).',
  'confirm-upgrade':
    'Completes an upgrade by turning on the data formats and features of the new version. Run this command once every process runs the new version. Afterwards, no process can go back to the earlier version.'
}

export function defineMemberCommand(command: Command, { env, terminal }: Context): void {
  const action = command.name()
  if (action !== 'confirm-upgrade') command.argument('<name>', 'the name of a node')
  command.description(HELP[action]!).example(action === 'confirm-upgrade' ? action : `${action} n3`)
  withServer(withActor(command, env), env).action(async () => {
    const options = command.opts<ServerOptions & ActorOptions>()
    const client = new NodeClient(serverOf(options.at, env, 'node'), credentialsOf(options, env))
    const actor = { by: options.by, reason: options.reason ?? '' }
    const [name] = command.args
    terminal.print(
      await (name === undefined ? confirmUpgrade(client, actor) : changeMember(client, action, name, actor))
    )
  })
}

async function confirmUpgrade(client: NodeClient, actor: ActorOptions): Promise<string> {
  const answer = client.post<{ protocol: number; changed: boolean }>(CONFIRM_UPGRADE, actor, 'confirm an upgrade')
  const { protocol, changed } = await answer
  if (changed) return `the cluster uses protocol ${protocol} from now on`
  return `there is nothing to confirm: the cluster already uses protocol ${protocol}`
}

async function changeMember(client: NodeClient, action: string, name: string, actor: ActorOptions): Promise<string> {
  const path = `/members/${name}/${action}`
  for (;;) {
    const { replicas } = await client.post<{ replicas: number }>(path, actor, `${action} a node`, name)
    if (action === 'leave') return `${name} has left the cluster`
    if (action === 'promote') return `${name} may lead from now on`
    if (replicas === 0)
      return `${name} is drained: remove it with leave and then stop it, or take it in again with promote`
    await sleep(DRAIN_POLL_MS)
  }
}
