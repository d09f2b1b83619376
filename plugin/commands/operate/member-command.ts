// The commands with which an operator changes a cluster: `fastify-seata drain|leave|promote NAME` and `confirm-upgrade`. Each is a request to any node,
// directly or through a gateway.
import { parseArgs } from 'node:util'
import { SeataError } from '../../../tc-core/base/errors.ts'
import { CONFIRM_UPGRADE, MEMBER_ACTIONS, type MemberAction } from '../../admin/cluster/member-routes.ts'
import { CREDENTIAL_HELP, CREDENTIAL_OPTIONS, credentialsOf } from './credentials.ts'
import { AT, NodeClient } from './node-client.ts'
import { userOf } from './user.ts'

export const OPERATOR_COMMANDS = [...MEMBER_ACTIONS, 'confirm-upgrade'] as const
export type OperatorCommand = (typeof OPERATOR_COMMANDS)[number]

const DRAIN_POLL_MS = 500

export const OPERATOR_HELP = `fastify-seata drain NAME [--at HOST:PORT]     move everything from a node to the others
fastify-seata leave NAME [--at HOST:PORT]     remove a node for good: a dead or drained one, or a learner
fastify-seata promote NAME [--at HOST:PORT]   let a learner, or a drained node, lead again
fastify-seata confirm-upgrade [--at HOST:PORT]
                     use the features of the new version; no process can go back to the earlier one after this

  --at HOST:PORT       HTTP side of any node or gateway (default 127.0.0.1:7191)
  --by NAME            your name, if it is not that of your user
  --reason TEXT        why, for the audit log
${CREDENTIAL_HELP}`

interface Target {
  /** Name of the node that the command is about; empty if it is about the whole cluster. */
  readonly name: string
  /** Who calls the command. */
  readonly by: string
  /** Why; empty if that is not said. */
  readonly reason: string
  readonly client: NodeClient
}

/** Resolves with a message for people. Rejects with the node's error, or if it does not answer. */
export function operatorCommand(
  command: OperatorCommand,
  args: readonly string[],
  env: NodeJS.ProcessEnv
): Promise<string> {
  const target = read(args, env, command !== 'confirm-upgrade')
  return command === 'confirm-upgrade' ? confirmUpgrade(target) : changeMember(command, target)
}

async function confirmUpgrade({ client, by, reason }: Target): Promise<string> {
  const body = { by, reason }
  const answer = client.post<{ protocol: number; changed: boolean }>(CONFIRM_UPGRADE, body, 'confirm an upgrade')
  const { protocol, changed } = await answer
  if (changed) return `the cluster uses protocol ${protocol} from now on`
  return `there is nothing to confirm: the cluster already uses protocol ${protocol}`
}

async function changeMember(action: MemberAction, target: Target): Promise<string> {
  const { name, by, reason, client } = target
  const path = `/members/${name}/${action}`
  for (;;) {
    const { replicas } = await client.post<{ replicas: number }>(path, { by, reason }, `${action} a node`, name)
    if (action === 'leave') return `${name} has left the cluster`
    if (action === 'promote') return `${name} may lead from now on`
    if (replicas === 0) return `${name} is drained: stop it, and remove it with leave, or take it in again with promote`
    await new Promise((resolve) => setTimeout(resolve, DRAIN_POLL_MS))
  }
}

function read(args: readonly string[], env: NodeJS.ProcessEnv, needsName: boolean): Target {
  try {
    const { values, positionals } = parseArgs({
      args: [...args],
      options: { at: { type: 'string' }, by: { type: 'string' }, reason: { type: 'string' }, ...CREDENTIAL_OPTIONS },
      allowPositionals: true
    })
    if (positionals.length !== (needsName ? 1 : 0))
      throw new Error(needsName ? 'one NAME of a node is needed' : 'this command takes no NAME')
    const [name = ''] = positionals
    const client = new NodeClient(values.at ?? AT, credentialsOf(values, env))
    return { name, by: values.by ?? userOf(env), reason: values.reason ?? '', client }
  } catch (error) {
    throw new SeataError('SEATA_OPTION_INVALID', [(error as Error).message])
  }
}
