// Services whose transactions are slow or fail in a chosen way, and what the API then says of their traces.
import type { Dashboard, TraceView } from '../../plugin/admin/traces/views.ts'
import type { SeataOptions } from '../../plugin/index.ts'
import { BranchStatus, BranchType, ResultCode } from '../../tc-core/wire/messages/codes.ts'
import { startApp } from '../support/app.ts'
import type { TestContext } from '../support/context.ts'
import { eventually, realSleep } from '../support/eventually.ts'
import { connect } from '../support/processes.ts'

export const DATABASE = 'jdbc:mysql://db:3306/stock?password=hunter2'
const ACTIONS = ['reserveStock', 'addPoints', 'sendMail']
const HOUR_MS = 3_600_000

export interface Plan {
  /** Runs between the first two branches. */
  between?(xid: string): Promise<unknown>
  /** addPoints takes so long to commit. */
  readonly rmMs?: number
}

/** @param rmPort where the RM connects, if that is another gateway */
export async function openShop(t: TestContext, port: number, rmPort = port) {
  const tm = await connect(t, { port, applicationId: 'order-service', version: '2.5.0' })
  const rm = await connect(t, { port: rmPort, applicationId: 'stock-service', version: '2.5.0' })
  await tm.registerTM()
  await rm.registerRM([...ACTIONS, DATABASE].join())
  const delays = new Map<string, number>()
  rm.onBranch = async ({ xid, resourceId }, kind) => {
    if (resourceId === 'addPoints' && delays.has(xid)) await realSleep(delays.get(xid)!)
    return kind === 'commit' ? BranchStatus.PhaseTwo_Committed : BranchStatus.PhaseTwo_Rollbacked
  }
  const begin = async (name: string) => (await tm.begin(name, HOUR_MS)).xid
  const order = async (name: string, { between, rmMs }: Plan = {}) => {
    const xid = await begin(name)
    if (rmMs) delays.set(xid, rmMs)
    for (const action of ACTIONS) {
      await rm.register(xid, action, BranchType.TCC)
      if (action === ACTIONS[0]) await between?.(xid)
    }
    // Like an application, it asks again while its gateway knows no leader.
    await eventually(async () => (await tm.commit(xid)).resultCode === ResultCode.Success, 'the commit')
    return xid
  }
  const lock = (xid: string, row: string) => rm.register(xid, DATABASE, BranchType.AT, row)
  return {
    tm,
    rm,
    begin,
    order,
    lock,
    /** A delay that is far longer than a whole order takes on this machine (ms). */
    async longDelay() {
      await order('first-order')
      const start = performance.now()
      await order('order')
      return Math.min(5_000, Math.max(2_000, 10 * (performance.now() - start)))
    },
    async conflict(name: string, row: string) {
      const [holder, xid] = [await begin('repricing'), await begin(name)]
      await lock(holder, row)
      await lock(xid, row)
      await tm.rollback(xid)
      await tm.commit(holder)
      return { holder, xid }
    }
  }
}

/** The plugin in this process, with a shop. */
export async function startShop(t: TestContext, options: SeataOptions = {}) {
  const { port } = await startApp(t, { routes: undefined, ...options })
  return { port, shop: await openShop(t, port), api: tracesAt(port) }
}

/** @param port of a gateway, for HTTP or Seata's protocol */
export function tracesAt(port: number) {
  const get = (path: string) => fetch(`http://127.0.0.1:${port}/api/v1/traces${path}`)
  const trace = async (xid: string) => (await (await get(`/${xid}`)).json()) as TraceView
  return {
    get,
    trace,
    record: async (xid: string) =>
      (await (await fetch(`http://127.0.0.1:${port}/api/v1/transactions/${xid}`)).json()) as { duration?: number },
    dashboard: async (query = '') => (await (await get(`?${query}`)).json()) as Dashboard,
    /** Waits for the span of the transaction, which is the last one. */
    async ended(xid: string) {
      await eventually(async () => Boolean((await trace(xid)).spans?.[0]?.process), `the span of ${xid}`)
      return trace(xid)
    }
  }
}
