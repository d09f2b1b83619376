// Compares what operators were told with the known cause, and with what the callers got. Each demand yields its violations.
import type { Problem } from '../../plugin/problems/list.ts'
import { isOfStore, type Look, type Recording, STEP_MS } from './record.ts'

const CLAIMS_FAILURE =
  /cannot begin or end|No transaction can begin or end(?! here)|Requests (for .* )?fail|no leader|keep/
/** An alert that is due may still be on its way. */
const LATE_MS = 3_000

const wordsOf = ({ code, title, detail, advice }: Problem) => `${code}: ${title}: ${detail}. ${advice}`
const listsOf = ({ status, console }: Look) => [status?.details, console].filter((list) => !!list)
const looksDuring = ({ looks, from, to }: Recording) => looks.filter(({ at }) => at > from + LATE_MS && at < to)

function openAlerts({ site }: Recording, at: number): string[] {
  const states = new Map(site.alerts.filter((one) => one.at <= at).map(({ kind, alert }) => [kind, alert.state]))
  return [...states].flatMap(([kind, state]) => (state === 'open' ? kind : []))
}

export function expectedOf({ incident: { first, firstAtJava = first }, site }: Recording): RegExp | null {
  return (site.deployment === 'java' ? firstAtJava : first) ?? null
}

/** Everything that was said during the incident. */
function sentences(recording: Recording): string[] {
  const alerts = recording.site.alerts.filter(({ alert }) => alert.state === 'open')
  return [
    ...looksDuring(recording).flatMap(listsOf).flat().map(wordsOf),
    ...alerts.map(({ kind, alert }) => `alert ${kind}: ${alert.title}: ${alert.text}`)
  ]
}

function* namesTheCause(recording: Recording): Iterable<string> {
  const { incident, site, to } = recording
  const earlier = site.shop.orders.filter(({ at }) => at <= to)
  const recent = earlier.filter(({ at }) => at > to - 2 * STEP_MS)
  const orders = recent.length === 0 && incident.fails ? earlier.slice(-3) : recent
  const failed = orders.filter(({ ok }) => !ok).length
  if (failed > orders.length / 5 !== (incident.fails ?? false)) yield `${failed} of ${orders.length} orders failed`
  const expected = expectedOf(recording)
  if (!expected) return yield* sentences(recording).map((text) => `all is well, but: ${text}`)
  const last = looksDuring(recording).at(-1)!
  const firsts = last.status ? listsOf(last).map(([one]) => (one ? wordsOf(one) : 'none')) : [last.screen]
  for (const text of firsts) if (!expected.test(text)) yield `the first problem is ${text}`
  if (!last.status) return
  if (!last.console) yield 'the console gets no answer'
  const code = last.status.details[0]?.code ?? ''
  const open = openAlerts(recording, to)
  const needsNone = code === 'unknown' && !site.javaServer
  if (incident.fails || incident.losesLeader ? !open.includes(code) : !needsNone && open.length === 0)
    yield `no alert for ${code}`
}

function* alertsOnlyTheCause({ incident, site }: Recording): Iterable<string> {
  if (!incident.explainsRollbacks) return
  for (const { kind, alert } of site.alerts) if (kind === 'rollbacks') yield `an alert for an effect: ${alert.title}`
}

function* namesTheLimit(recording: Recording): Iterable<string> {
  const { limits = [], severity } = recording.incident
  const { status, screen } = looksDuring(recording).at(-1)!
  const problems = status?.details ?? []
  const first = problems.map(wordsOf)[0] ?? ''
  for (const option of limits) if (!first.includes(option)) yield `${option} is not named: ${first}`
  const worst = problems.some((one) => one.severity === 'critical') ? 'critical' : 'warning'
  if (severity && worst !== severity) yield `the severity is ${worst}`
  if (first.startsWith('limit-') && /sufficient/.test(screen)) yield 'status calls the capacity sufficient'
}

function* fitsTheDeployment(recording: Recording): Iterable<string> {
  const { deployment, store, javaServer } = recording.site
  const wrong = [
    /etcd|takes no writes.*takes no writes/,
    store.product === 'redis' ? /only (its|their) memory/ : /maxmemory/,
    deployment !== 'peers' && /the peers/,
    (deployment === 'java' || (deployment === 'single' && !javaServer)) && /\bnodes\b/,
    deployment === 'java' && /locks --hot|`tx show` say/
  ].filter((words) => words !== false)
  for (const text of sentences(recording)) if (wrong.some((words) => words.test(text))) yield `it does not fit: ${text}`
  for (const { status, screen } of looksDuring(recording)) {
    const codes = status?.details.map(({ code }) => code) ?? []
    const isStore = /^store-(outage|slow)/.test(codes[0] ?? '')
    if (isStore && /^store +healthy/m.test(screen)) yield 'status calls the store healthy'
    if (isStore && codes.includes('upstream-missing')) yield 'status blames the options of a gateway'
    if (codes.filter((code) => /^store-(outage|slow|space)/.test(code)).length > 1) yield `one cause, but ${codes}`
    if (codes[0] === 'store-outage' && recording.incident.fails && /sufficient/.test(screen))
      yield 'status calls the capacity sufficient'
  }
}

/** From the first moment on. */
function* blamesNoNode({ incident, looks, from, to }: Recording): Iterable<string> {
  if (!isOfStore(incident)) return
  for (const look of looks.filter(({ at }) => at < to))
    for (const problem of listsOf(look).flat())
      if (/no-leader|node-failing/.test(problem.code))
        yield `after ${Math.round(look.at - from)} ms, it blames nodes: ${wordsOf(problem)}`
}

function* listsTheEvent({ incident: { event: expected }, events }: Recording): Iterable<string> {
  const lines = events.map(({ kind, event, subject, text }) => `${kind} ${event} ${subject}: ${text}`)
  if (expected && !lines.some((line) => expected.test(line))) yield `the events are: ${lines.join('; ')}`
  for (const line of lines) if (/^(node|trouble) \S+ (?!store)/.test(line)) yield `an event blames a node: ${line}`
}

function* claimsNoFailure(recording: Recording): Iterable<string> {
  const { incident, scrapes, site, from, to } = recording
  if (incident.fails || incident.losesLeader) return
  for (const text of sentences(recording)) if (CLAIMS_FAILURE.test(text)) yield `callers succeed, but: ${text}`
  for (const { ready } of scrapes.filter(({ at }) => at > from + LATE_MS && at < to)) {
    const unready = [...ready].flatMap(([name, isReady]) => (isReady ? [] : name))
    // The process that has the accident does not serve.
    if (unready.length > (incident.losesCounts && site.servers.length > 1 ? 1 : 0)) yield `not ready: ${unready}`
  }
  const terms = scrapes.map(({ metrics }) => String([...metrics.values()].join().match(/^seata_fragment_term.*/gm)))
  if (incident.keepsLeaders && terms[0] !== terms.at(-1)) yield `leaders have changed: ${terms.at(-1)}`
}

function* admitsIgnorance(recording: Recording): Iterable<string> {
  const { incident, site, scrapes, from, to } = recording
  for (const { shown, screen, status } of looksDuring(recording)) {
    if (/^error: .*(no transaction|not known|not found)/i.test(shown)) yield `an open transaction: ${shown}`
    if (/^transactions +none/m.test(screen)) yield 'status counts no transactions, although one is open'
    if (site.javaServer && /locked rows: 0|^hot row +none$/m.test(screen)) yield 'status knows the rows of Java servers'
    if (incident.hidesFailure && !status?.details.some(({ code }) => code === 'transactions'))
      yield 'status has forgotten the failed rollback'
  }
  if (!incident.hidesFailure) return
  if (!openAlerts(recording, to).includes('transactions')) yield 'the failed rollback has no open alert'
  for (const { metrics } of scrapes.filter(({ at }) => at > from && at < to)) {
    const lines = [...metrics.values()].join().match(/^seata_stuck_transactions.*"failed".*/gm)
    if (lines?.every((line) => line.endsWith(' 0'))) yield 'the metrics count no failed transaction'
  }
}

/** The console's charts, in their last ten seconds of the incident. */
function* chartsAgree(recording: Recording): Iterable<string> {
  const { incident, scrapes } = recording
  const { at, status } = looksDuring(recording).at(-1)!
  const rate = status?.rates?.items.at(-1)
  if (incident.losesCounts || !rate) return
  const [before, after] = scrapes.filter((one) => one.at <= at).slice(-2)
  for (const [key, shown] of [
    ['committed', rate.committed],
    ['rolledBack', rate.rolledBack],
    ['refused', rate.failures]
  ] as const) {
    const counted = ((after!.counts[key] - before!.counts[key]) * 1_000) / STEP_MS
    if (Math.abs(shown - counted) > 0.5 + counted / 2) yield `the chart shows ${shown} ${key} a second, for ${counted}`
  }
  if (/No RM/.test(status!.details[0]?.detail ?? '') && status!.rates!.items.every(({ noAnswer }) => noAnswer === 0))
    yield 'the chart shows no unanswered calls'
}

function* endsInTime(recording: Recording): Iterable<string> {
  const { site, looks, repaired } = recording
  for (const { kind, at, alert } of site.alerts)
    if (alert.state === 'open' && at > repaired + LATE_MS) yield `${kind} begins after the incident: ${alert.text}`
  for (const kind of openAlerts(recording, site.time.now)) {
    // A process that restarts has forgotten what it reported.
    const { host } = site.alerts.findLast((one) => one.kind === kind)!
    if (host.alive) yield `the alert ${kind} does not end`
  }
  const last = looks.at(-1)!
  if (!last.screen.startsWith('No problems') || last.console?.length !== 0) yield `in the end: ${last.screen}`
  if (!/^status +Begin/m.test(last.shown)) yield `in the end: ${last.shown}`
}

export function violationsIn(recording: Recording): string[] {
  const demands = [
    namesTheCause,
    alertsOnlyTheCause,
    namesTheLimit,
    fitsTheDeployment,
    blamesNoNode,
    listsTheEvent,
    claimsNoFailure,
    admitsIgnorance,
    chartsAgree,
    endsInTime
  ]
  return [...new Set(demands.flatMap((demand) => [...demand(recording)]))]
}
