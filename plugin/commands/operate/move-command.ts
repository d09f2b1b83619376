// `fastify-seata move GROUP --to UPSTREAM`: moves transaction groups between our own nodes and Java servers. A gateway carries it out; this command shows
// its progress.
import { parseArgs } from 'node:util'
import { peerFetch } from '../../../gateway/http/peer-fetch.ts'
import { refusalOf } from '../../../gateway/http/signed-post.ts'
import { nameOf, parseJavaUrl } from '../../../gateway/java/java-url.ts'
import { MAX_PATIENCE_MS, MOVE_PATH, type MoveLine } from '../../../gateway/migration/http-peer.ts'
import { isUpstream } from '../../../gateway/migration/move-plan.ts'
import type { MoveRequest } from '../../../gateway/migration/mover.ts'
import { SeataError } from '../../../tc-core/base/errors.ts'
import { reasonOf } from '../../../tc-core/base/http-client.ts'
import { NODES, QUIET_MS } from '../../../tc-core/link/group-state.ts'
import {
  CREDENTIAL_HELP,
  CREDENTIAL_OPTIONS,
  type Credentials,
  credentialsOf,
  headersOf,
  unauthorized
} from './credentials.ts'
import { urlAt } from './url-at.ts'
import { userOf } from './user.ts'

export const MOVE_HELP = `fastify-seata move GROUP… --to nodes            new transactions of these groups begin at our own nodes
fastify-seata move GROUP… --to java:MODE://…    … or at Java servers, written as in the option upstream
fastify-seata move java:MODE://… --to nodes     all groups leave these Java servers, which can be stopped then

Shows first which other groups move too, because they lock the same rows. Then new transactions wait until the open ones have ended. If that takes too
long, everything stays as it was.

  --dry-run            only show what would be done
  --within SECONDS     how long new transactions may wait (default 10)
  --when-quiet         wait for a moment in which no transaction has been open for longer than a second
  --gone NAME          a gateway that has ended for good, although its machine does not answer; can be repeated
  --by NAME            your name, if it is not that of your user
  --reason TEXT        why, for the audit log
  --at HOST:PORT       HTTP side of any gateway (default 127.0.0.1:7091), or the URL of its routes
${CREDENTIAL_HELP}`

const MAX_SECONDS = MAX_PATIENCE_MS / 1_000
const DEFAULT_SECONDS = 10

interface Call {
  readonly request: MoveRequest
  readonly at: string
  readonly credentials: Credentials
}

/** Resolves when the groups have moved. Rejects if they have not, with the reason. */
export async function moveCommand(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  print: (line: string) => void
): Promise<void> {
  const { request, at, credentials } = read(args, env)
  const url = `${urlAt(at)}${MOVE_PATH}`
  const headers = { 'content-type': 'application/json', ...headersOf(credentials, new URL(url).pathname) }
  const body = JSON.stringify(request)
  const response = await peerFetch(url, { method: 'POST', headers, body }).catch((error: Error) => {
    throw new Error(`${at} does not answer: ${reasonOf(error)}`)
  })
  if (response.status === 404) throw new Error(`${at} is not a gateway with nodes and Java servers behind it`)
  if (response.status === 401) throw new Error(await unauthorized(response))
  if (!response.ok) throw new Error(refusalOf({ status: response.status, text: await response.text() }))
  for await (const line of linesOf(response.body!, at, request.patience)) {
    const content = JSON.parse(line) as MoveLine
    if ('refused' in content) throw new Error(content.refused)
    print(content.progress)
  }
}

async function* linesOf(body: AsyncIterable<Uint8Array>, at: string, patience: number): AsyncGenerator<string, void> {
  const decoder = new TextDecoder()
  let rest = ''
  try {
    for await (const chunk of body) {
      const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n')
      rest = lines.pop()!
      yield* lines
    }
  } catch (error) {
    throw new Error(
      `the connection to ${at} broke (${reasonOf(error)}). If the move had begun, it is finished or cancelled within ${Math.ceil(patience / 1_000) + 2} s: see GET /groups of any gateway`
    )
  }
}

function read(args: readonly string[], env: NodeJS.ProcessEnv): Call {
  try {
    const { values, positionals } = parseArgs({
      args: [...args],
      options: {
        to: { type: 'string' },
        at: { type: 'string' },
        by: { type: 'string' },
        reason: { type: 'string' },
        within: { type: 'string' },
        gone: { type: 'string', multiple: true },
        'when-quiet': { type: 'boolean' },
        'dry-run': { type: 'boolean' },
        ...CREDENTIAL_OPTIONS
      },
      allowPositionals: true
    })
    if (positionals.length === 0) throw new Error('name at least one transaction group')
    const seconds = Number(values.within?.replace(/s$/, '') ?? DEFAULT_SECONDS)
    if (!(seconds > 0 && seconds <= MAX_SECONDS))
      throw new Error(`--within must be a number of seconds up to ${MAX_SECONDS}`)
    const request = {
      groups: [...new Set(positionals.map(groupOf))],
      to: placeOf(values.to),
      patience: seconds * 1_000,
      quietBelow: values['when-quiet'] ? QUIET_MS : 0,
      dryRun: values['dry-run'] ?? false,
      gone: values.gone ?? [],
      by: (values.by ?? userOf(env)).slice(0, 100),
      reason: values.reason ?? ''
    }
    return { request, at: values.at ?? '127.0.0.1:7091', credentials: credentialsOf(values, env) }
  } catch (error) {
    throw new SeataError('SEATA_OPTION_INVALID', [(error as Error).message])
  }
}

function groupOf(name: string): string {
  if (!isUpstream(name)) return name
  const url = parseJavaUrl(name)
  if (typeof url === 'string') throw new Error(`the upstream ${url}`)
  return nameOf(url)
}

function placeOf(to: string | undefined): string {
  if (to === undefined) throw new Error('say where to, with --to nodes or --to java:MODE://HOST:PORT')
  if (to === NODES) return NODES
  const url = parseJavaUrl(to)
  if (typeof url === 'string') throw new Error(`--to ${url}`)
  return nameOf(url)
}
