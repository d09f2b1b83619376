// GET /api/v1/status: the open alerts of the cluster, and how much more load its processes can take.
import type { FastifyInstance } from 'fastify'
import type { RefusalLog } from '../../../gateway/http/refusal-log.ts'
import { askGateways, type OtherGateway } from '../../../gateway/operations/clients.ts'
import { every, systemRuntime } from '../../../tc-core/base/runtime.ts'
import type { FragmentHealth } from '../../../tc-core/replica/common/fragment-health.ts'
import { measureBusy } from '../../../tc-core/telemetry/busy.ts'
import { memory } from '../../../tc-core/telemetry/memory.ts'
import { mergedAlerts, type OpenAlerts } from '../../alerts/open-alerts.ts'
import { about, needs } from '../../http/route-options.ts'
import { useValidation } from '../../http/validation.ts'
import { CLIENT_QUERY } from './inputs.ts'
import { type ProcessStatus, RESOURCES, STATUS, STATUS_PATH, type Status } from './status-view.ts'

/** The time over which the use of the processor is measured (ms). */
const CPU_MS = 5_000
const TIGHT_PERCENT = 70
const FULL_PERCENT = 90

export const STATUS_ROUTE = { url: STATUS_PATH, ...needs('viewer') }

export interface StatusOptions extends Pick<ProcessStatus, 'name' | 'role'> {
  readonly fragments: () => readonly FragmentHealth[]
  readonly openAlerts: OpenAlerts
  /** The other gateways and the nodes. */
  readonly others: () => readonly OtherGateway[]
  readonly logRefusal?: RefusalLog
}

export async function statusRoute(scope: FastifyInstance, options: StatusOptions): Promise<void> {
  const { name, role, fragments, openAlerts, others, logRefusal } = options
  // The work of the start is no load, so it is 0 until the first measurement.
  let cpu = 0
  const busy = measureBusy()
  const stop = every(systemRuntime, CPU_MS, () => void (cpu = busy()))
  scope.addHook('onClose', async () => stop())
  useValidation(scope)
  const schema = { ...about('Open alerts, and the room for more load', STATUS), querystring: CLIENT_QUERY }
  scope.get<{ Querystring: { local: boolean } }>(STATUS_PATH, { ...STATUS_ROUTE, schema }, async ({ query }) => {
    const { lists, unavailable } = await askGateways<ProcessStatus>(
      query.local ? [] : others(),
      STATUS_PATH,
      logRefusal
    )
    const load = { cpu, memory: Math.round(memory.saturation * 100), transactions: fullness(fragments()) }
    return statusOf([{ name, role, ...load, alerts: openAlerts.list() }, ...lists.flat()], unavailable)
  })
}

/** New transactions go to the fragments that have room, so one full fragment is no limit. */
function fullness(fragments: readonly FragmentHealth[]): number | null {
  const led = fragments.filter(({ role }) => role === 'leader')
  const sum = (key: 'transactions' | 'maxTransactions') => led.reduce((total, fragment) => total + fragment[key], 0)
  return led.length === 0 ? null : Math.round((sum('transactions') / sum('maxTransactions')) * 100)
}

export function statusOf(items: readonly ProcessStatus[], unavailable: readonly string[]): Status {
  const used = items.flatMap((one) =>
    RESOURCES.map((resource) => ({ process: one.name, resource, percent: one[resource] ?? 0 }))
  )
  const most = used.sort((a, b) => b.percent - a.percent)[0]!
  const level = most.percent >= FULL_PERCENT ? 'full' : most.percent >= TIGHT_PERCENT ? 'tight' : 'room'
  return {
    alerts: mergedAlerts(items.flatMap(({ alerts }) => alerts)),
    tightest: { ...most, level },
    items,
    unavailable
  }
}
