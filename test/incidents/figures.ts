// Compares the panels of the shipped dashboards with what the callers have counted.
import { DASHBOARDS } from '../../examples/tracing/grafana/dashboards.ts'
import { type Recording, type Scrape, STEP_MS } from './record.ts'

type Count = keyof Scrape['counts']

/** One order may be under way at a scrape. */
const SLACK = 1.5

/** The sums of the curves of all panels with this title. @param target the number of the panel's query */
function queriesOf(title: string, target = 0): string[] {
  const values: Record<string, string> = {
    namespace: '.*',
    cluster: 'seata',
    application: '.*',
    // Exactly two samples, whether or not this version of Prometheus includes the start of a range.
    __rate_interval: `${STEP_MS + 1}ms`
  }
  const panels = [...DASHBOARDS.cluster.panels, ...DASHBOARDS.transactions.panels].filter((one) => one.title === title)
  if (panels.length === 0) throw new Error(`there is no panel ${title}`)
  return panels
    .map(({ targets }) => (targets![target]!.expr as string).replace(/\$([a-z_]+)/g, (_, name) => values[name]!))
    .map((query) => `sum(${query})`)
}

const product = (share: string, all: string) => [`${queriesOf(share)[0]} * ${queriesOf(all)[0]}`]

/** Queries of rates, the counts that they must add up to, and the count that may come on top. */
const RATES: readonly (readonly [string[], Count[], Count?])[] = [
  [queriesOf('Committed'), ['committed'], 'inDoubt'],
  [[...queriesOf('Rolled back'), ...product('Share rolled back', 'Ended')], ['rolledBack'], 'inDoubt'],
  [queriesOf('Ended'), ['committed', 'rolledBack'], 'inDoubt'],
  [queriesOf('Requests'), ['answered'], 'unanswered'],
  [[...queriesOf('Errors reported to clients'), ...product('Refused requests', 'Requests')], ['refused'], 'unanswered'],
  [queriesOf('Calls to RMs', 0), ['done'], 'late'],
  [queriesOf('Calls to RMs', 1), ['failed']]
]

/** Prometheus cannot know what a process has counted before its first scrape, or after its last. */
function isComplete(before: Scrape, after: Scrape): boolean {
  const { hosts } = after
  const areSame = before.hosts.length === hosts.length && before.hosts.every((host) => hosts.includes(host))
  return areSame && !before.isPartial && !after.isPartial
}

/** The series of a name begins with its first transaction in that process. */
function beginsSeries(before: Scrape, after: Scrape): boolean {
  const has = (page = '') => page.includes('seata_transactions_ended_total{')
  return [...after.metrics].some(([name, page]) => has(page) && !has(before.metrics.get(name)))
}

function* wrongRates({ scrapes }: Recording, seconds: number): Iterable<string> {
  const steps = scrapes.slice(1).map((after, i) => [scrapes[i]!, after] as const)
  const complete = steps.filter((step) => isComplete(...step))
  for (const [queries, keys, doubtful] of RATES) {
    const sum = (some: typeof steps) =>
      some.flatMap(([a, b]) => keys.map((key) => b.counts[key] - a.counts[key])).reduce((a, b) => a + b, 0)
    const least = sum(complete.filter((step) => doubtful !== 'inDoubt' || !beginsSeries(...step))) - SLACK
    const most = sum(steps) + (doubtful ? scrapes.at(-1)!.counts[doubtful] : 0) + SLACK
    for (const query of queries) {
      const total = `(sum_over_time((${query} > 0)[${seconds}s:${STEP_MS}ms]) * ${STEP_MS / 1_000} or vector(0))`
      yield `${least} > ${total}`
      yield `${most} < ${total}`
    }
  }
}

/** At the end of the incident, and after the recovery. */
function* wrongGauges({ scrapes, site, to, incident }: Recording): Iterable<string> {
  const during = scrapes.findLastIndex(({ at }) => at < to)
  const last = scrapes.length - 1
  const differ = (title: string, i: number, value: number) =>
    queriesOf(title).map(
      (query) => `${value} != (last_over_time(${query}[1s:${STEP_MS}ms] @ ${(i * STEP_MS) / 1_000}) or vector(-1))`
    )
  for (const i of [during, last]) yield* differ('Processes down', i, site.servers.length - scrapes[i]!.hosts.length)
  yield* differ('Client connections', last, scrapes[last]!.connections)
  yield* differ('Need action, in all applications', last, 0)
  yield* differ('Stuck transactions', last, 0)
  if (incident.rules?.includes('SeataTransactionsFailed')) yield* differ('Need action, in all applications', during, 1)
  if (site.javaServer) return
  yield* differ('Locked rows', last, 0)
  yield* differ('Failing replicas', last, 0)
  // One transaction is open all the time.
  const { inDoubt, unanswered, refused } = scrapes[last]!.counts
  if (inDoubt + unanswered + refused === 0) yield* differ('Live', last, 1)
}

/** Queries that have a result at the end of the recording if a panel is wrong. */
export function wrongFigures(recording: Recording, seconds: number): string[] {
  return [...wrongRates(recording, seconds), ...wrongGauges(recording)]
}
