// `fastify-seata move GROUP --to UPSTREAM`: moves transaction groups between our own nodes and Java servers. A gateway
// carries it out; this command shows its progress.

import { refusalOf } from '../../../gateway/http/signed-post.ts'
import { nameOf, parseJavaUrl } from '../../../gateway/java/java-url.ts'
import { MAX_PATIENCE_MS, MOVE_PATH, type MoveLine } from '../../../gateway/migration/http-peer.ts'
import { isUpstream } from '../../../gateway/migration/move-plan.ts'
import type { MoveRequest } from '../../../gateway/migration/mover.ts'
import { NODES, QUIET_MS } from '../../../tc-core/link/group-state.ts'
import { invalid } from '../../system/invalid.ts'
import type { Command, Context } from '../common/command.ts'
import { type ActorOptions, type ServerOptions, withActor, withServer } from './common-options.ts'
import { type Credentials, credentialsOf } from './credentials.ts'
import { streamLines, urlAt } from './requests.ts'
import { gatewayOfNode, serverOf } from './server-address.ts'

const HELP =
  "Moves transaction groups from Seata's Java servers to fastify-seata's nodes, or back. During a migration, clients connect to a gateway, which forwards each group's requests either to Java servers or to nodes. A transaction group is the name that a client sets in \"tx-service-group\".\n\nJava servers and nodes do not see each other's locks, so groups that lock the same rows must move together. The command first shows which other groups are affected.\n\nDuring the move, the gateways hold back new transactions of these groups until the open transactions have ended. If that takes longer than --within allows, the gateways cancel the move, and the groups stay where they were."

const MAX_SECONDS = MAX_PATIENCE_MS / 1_000
const DEFAULT_SECONDS = 10

interface Options extends ServerOptions, ActorOptions {
  readonly to?: string
  readonly dryRun?: true
  readonly within?: string
  readonly whenQuiet?: true
  readonly gone?: string[]
}

export function defineMove(command: Command, { env, terminal }: Context): void {
  command
    .description(HELP)
    .example('move default_tx_group --to nodes --dry-run')
    .argument(
      '[groups...]',
      'the transaction groups to move. To move all groups off a set of Java servers, give the URL of those servers instead, as it appears in the gateway option --upstream'
    )
    .option(
      '--to <UPSTREAM>',
      'the destination. Write "nodes" for fastify-seata\'s nodes. For Java servers, write their URL "java:MODE://…" as it appears in the gateway\'s --upstream option'
    )
    .option('--dry-run', 'only show what would be done')
    .option('--within <SECONDS>', `how long new transactions may wait (default ${DEFAULT_SECONDS})`)
    .option('--when-quiet', 'wait to start the move until all open transactions are less than a second old')
    .option(
      '--gone <NAME>',
      'the name of an unreachable gateway that the move should not wait for. Use this flag only if that gateway has stopped permanently. Repeat the flag for several gateways',
      (name, earlier: string[] = []) => [...earlier, name]
    )
  withServer(withActor(command, env), env).action(async (groups: string[], options: Options) => {
    const request = requestOf(groups, options)
    const credentials = credentialsOf(options, env)
    const at = await serverOf(options.at, env, 'gateway')()
    await move(request, (await gatewayOfNode(at, credentials)) ?? at, credentials, terminal.print)
  })
}

/** Resolves when the groups have moved. Rejects if they have not, with the reason. */
async function move(request: MoveRequest, at: string, credentials: Credentials, print: (line: string) => void) {
  const notGateway = `${at} is not a gateway with nodes and Java servers behind it`
  const outcome = `If the move had begun, it is finished or cancelled within ${Math.ceil(request.patience / 1_000) + 2} s: see GET /groups of any gateway`
  const lines = streamLines<MoveLine>(at, `${urlAt(at)}${MOVE_PATH}`, {
    json: request,
    credentials,
    refused: (answer) => new Error(answer.status === 404 ? notGateway : refusalOf(answer)),
    broken: (reason) => new Error(`the connection to ${at} broke (${reason}). ${outcome}`)
  })
  for await (const line of lines) {
    if ('refused' in line) throw new Error(line.refused)
    print(line.progress)
  }
}

function requestOf(groups: readonly string[], options: Options): MoveRequest {
  if (groups.length === 0) throw invalid('name at least one transaction group')
  const seconds = Number(options.within?.replace(/s$/, '') ?? DEFAULT_SECONDS)
  if (!(seconds > 0 && seconds <= MAX_SECONDS))
    throw invalid(`--within must be a number of seconds up to ${MAX_SECONDS}`)
  if (options.to === undefined) throw invalid('say where to, with --to nodes or --to java:MODE://HOST:PORT')
  return {
    groups: [...new Set(groups.map((name) => (isUpstream(name) ? upstreamName(name, 'the upstream') : name)))],
    to: options.to === NODES ? NODES : upstreamName(options.to, '--to'),
    patience: seconds * 1_000,
    quietBelow: options.whenQuiet ? QUIET_MS : 0,
    dryRun: options.dryRun ?? false,
    gone: options.gone ?? [],
    by: options.by.slice(0, 100),
    reason: options.reason ?? ''
  }
}

/** @param what how an error names the URL */
function upstreamName(written: string, what: string): string {
  const url = parseJavaUrl(written)
  if (typeof url === 'string') throw invalid(`${what} ${url}`)
  return nameOf(url)
}
