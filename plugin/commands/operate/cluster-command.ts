// `fastify-seata cluster`: shows the cluster, changes its settings, and lists what was changed.
import { parseArgs } from 'node:util'
import type { SettingChange } from '../../../tc-core/cluster/admin/change-settings.ts'
import type { ClusterStatus } from '../../../tc-core/cluster/admin/cluster-status.ts'
import {
  CLUSTER_SETTINGS,
  SETTING_NAMES,
  type SettingName
} from '../../../tc-core/cluster/metadata/cluster-settings.ts'
import type { ClusterEvent } from '../../../tc-core/cluster/metadata/cluster-state.ts'
import { CLUSTER, CLUSTER_EVENTS, CLUSTER_SETTINGS as SETTINGS_PATH } from '../../admin/cluster/cluster-paths.ts'
import { amountOf, type Unit } from '../../config/options/units.ts'
import { sameName } from '../../config/options/values.ts'
import { FLAG, invalid, TEXT } from './call.ts'
import { eventTable, statusText } from './cluster-views.ts'
import { CREDENTIAL_HELP, CREDENTIAL_OPTIONS, credentialsOf } from './credentials.ts'
import { AT, NodeClient } from './node-client.ts'
import { userOf } from './user.ts'

const UNITS: ReadonlyMap<string, Unit> = new Map<SettingName, Unit>([
  ['replaceAfter', 'seconds'],
  ['closeAfter', 'seconds'],
  ['sampleInterval', 'ms']
])
const WIDTH = Math.max(...SETTING_NAMES.map((name) => name.length))
const SETTINGS = SETTING_NAMES.map((name) => {
  const { text, initial, min, max } = CLUSTER_SETTINGS[name]
  return `  ${name.padEnd(WIDTH)}  ${text} ${min} to ${max}, at first ${initial}`
})

export const CLUSTER_HELP = `fastify-seata cluster                       nodes, fragments, what is being moved, and settings
fastify-seata cluster set NAME=VALUE …      change settings while the cluster runs: all of them, or none
fastify-seata cluster events                what was changed in the cluster, by whom and why, the newest first

Settings:
${SETTINGS.join('\n')}

  --at HOST:PORT       HTTP side of any node or gateway (default ${AT})
  --by NAME            your name, if it is not that of your user
  --reason TEXT        why, for the audit log
${CREDENTIAL_HELP}  --json               print what the HTTP API answers
`

interface Target {
  readonly client: NodeClient
  readonly by: string
  readonly reason: string
  readonly json: boolean
}

/** Resolves with the lines to print. */
export async function clusterCommand(args: readonly string[], env: NodeJS.ProcessEnv): Promise<readonly string[]> {
  const { target, words } = read(args, env)
  const [action, ...rest] = words
  if (action === 'set') return set(target, settingsIn(rest))
  if (rest.length > 0) throw invalid(`${rest[0]} is one argument too many`)
  if (action === undefined) return show<ClusterStatus>(target, CLUSTER, statusText)
  if (action !== 'events') throw invalid(`${action} is neither set nor events`)
  return show<{ items: readonly ClusterEvent[] }>(target, CLUSTER_EVENTS, ({ items }) =>
    items.length === 0 ? ['Nothing was changed since the cluster has events.'] : eventTable(items)
  )
}

async function show<Answer>({ client, json }: Target, path: string, textOf: (answer: Answer) => string[]) {
  const answer = await client.get<Answer>(path, 'show the cluster')
  return json ? [JSON.stringify(answer)] : textOf(answer)
}

async function set(target: Target, settings: Readonly<Record<string, number>>): Promise<string[]> {
  const { client, by, reason, json } = target
  const answer = await client.post<{ changed: readonly SettingChange[] }>(
    SETTINGS_PATH,
    { settings, by, reason },
    'change settings'
  )
  if (json) return [JSON.stringify(answer)]
  if (answer.changed.length === 0) return ['nothing has changed: the settings had these values']
  return answer.changed.map(({ name, before, after }) => `${name} is ${after} from now on, and was ${before}`)
}

/** The node checks what a value may be: it may have another version. */
function settingsIn(words: readonly string[]): Record<string, number> {
  if (words.length === 0) throw invalid('at least one NAME=VALUE is needed, such as replicas=3')
  const settings = new Map<string, number>()
  for (const word of words) {
    const [, written = '', text = ''] = /^([\w-]+)=(.+)$/.exec(word) ?? []
    const name: SettingName | string = SETTING_NAMES.find((one) => sameName(one, written)) ?? written
    const unit = UNITS.get(name)
    const value = /^-?\d+$/.test(text) ? Number(text) : unit && amountOf(text, unit)
    if (value === undefined) throw invalid(`${word} must be NAME=NUMBER, such as replicas=3`)
    if (settings.has(name)) throw invalid(`${name} is given twice`)
    settings.set(name, value)
  }
  return Object.fromEntries(settings)
}

function read(args: readonly string[], env: NodeJS.ProcessEnv): { target: Target; words: readonly string[] } {
  try {
    const { values, positionals } = parseArgs({
      args: [...args],
      options: { at: TEXT, by: TEXT, reason: TEXT, json: FLAG, ...CREDENTIAL_OPTIONS },
      allowPositionals: true
    })
    const client = new NodeClient(values.at ?? AT, credentialsOf(values, env))
    const { by = userOf(env), reason = '', json = false } = values
    return { target: { client, by, reason, json }, words: positionals }
  } catch (error) {
    throw invalid((error as Error).message)
  }
}
