// Reads the arguments of the commands that use the HTTP API of a gateway.
import { type ParseArgsConfig, parseArgs } from 'node:util'
import { SeataError } from '../../../tc-core/base/errors.ts'
import { ApiClient } from './api-client.ts'
import { CREDENTIAL_HELP, CREDENTIAL_OPTIONS, credentialsOf } from './credentials.ts'
import type { Terminal } from './terminal.ts'

type Options = NonNullable<ParseArgsConfig['options']>

export const TEXT = { type: 'string' } as const
export const FLAG = { type: 'boolean' } as const
const COMMON = { at: TEXT, json: FLAG, ...CREDENTIAL_OPTIONS } as const

export const COMMON_HELP = `  --at HOST:PORT       HTTP side of any gateway (default 127.0.0.1:7091), or the URL of its routes
${CREDENTIAL_HELP}  --json               print what the HTTP API answers
`

/** A command with its arguments. */
export interface Call {
  readonly client: ApiClient
  readonly terminal: Terminal
  readonly env: NodeJS.ProcessEnv
  readonly xid: string | undefined
  readonly values: Readonly<Record<string, string | boolean | undefined>>
}

export interface CallCommand {
  readonly options: Options
  /** Whether the command is about one transaction. */
  readonly xid?: 'needed' | 'possible'
  run(call: Call): Promise<void>
}

/** The arguments are wrong. */
export function invalid(text: string): SeataError {
  return new SeataError('SEATA_OPTION_INVALID', [text])
}

export function runCall(
  { options, xid, run }: CallCommand,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  terminal: Terminal
): Promise<void> {
  const { values, positionals } = read(args, { ...COMMON, ...options })
  if (positionals.length > (xid ? 1 : 0)) {
    // It may be the rest of a secret with a space.
    const hasSecret = values.token !== undefined || values['cluster-key'] !== undefined
    throw invalid(`${hasSecret ? 'there' : positionals.at(-1)} is one argument too many`)
  }
  if (xid === 'needed' && positionals.length === 0) throw invalid('the XID of a transaction is needed')
  const client = new ApiClient(String(values.at ?? '127.0.0.1:7091'), credentialsOf(values, env))
  return run({ client, terminal, env, xid: positionals[0], values })
}

function read(args: readonly string[], options: Options) {
  try {
    const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true })
    return { values: values as Call['values'], positionals }
  } catch (error) {
    throw invalid((error as Error).message)
  }
}
