// Causes an incident, and records all that operators are told before, during and after it.
import type { Change } from '../../plugin/backend/change.ts'
import type { Report } from '../../plugin/commands/operate/status-views.ts'
import type { Problem } from '../../plugin/problems/list.ts'
import type { Host } from './host.ts'
import type { Incident } from './incident.ts'
import { type Deployment, Site } from './site.ts'

export const STEP_MS = 10_000
/** Further looks at the beginning of a store's incident, before it counts as an outage. */
const EARLY_MS = [900, 1_700]
/** In a long incident, the operator looks only at its beginning and its end. */
const WATCHED_MS = 50_000

/** What the commands and the console's API say. */
export interface Look {
  readonly at: number
  /** Null if the command has failed. */
  readonly status: (Report & { readonly details: readonly Problem[] }) | null
  readonly screen: string
  readonly console: readonly Problem[] | null
  /** `tx show` for a transaction that is open all the time. */
  readonly shown: string
}

/** What probes and Prometheus get, by the name of each server that answers. */
export interface Scrape {
  readonly at: number
  readonly ready: ReadonlyMap<string, boolean>
  readonly metrics: ReadonlyMap<string, string>
  readonly counts: Site['shop']['counts']
  readonly connections: number
  /** The processes that have answered. */
  readonly hosts: readonly Host[]
  /** A process is starting or stopping: it may answer callers, but is not scraped. */
  readonly isPartial: boolean
  /** The metrics of a service. */
  readonly ofService: string
}

export interface Recording {
  readonly incident: Incident
  readonly site: Site
  /** When the cause was complete, when its repair began, and when that was done. */
  readonly from: number
  readonly to: number
  readonly repaired: number
  readonly looks: readonly Look[]
  readonly scrapes: readonly Scrape[]
  /** Only if the incident expects one. */
  readonly events: readonly Change[]
}

export const isOfStore = ({ first }: Incident): boolean => first?.source.startsWith('^store-') ?? false

export async function record(incident: Incident, deployment: Deployment): Promise<Recording> {
  const site = new Site(deployment, incident.options)
  const { time, shop } = site
  const looks: Promise<Look>[] = []
  const scrapes: Scrape[] = []
  await site.start()
  await site.advance(7_050)
  await site.settle(shop.beginLasting())
  const step = async (isWatched: boolean) => {
    scrapes.push(await scrape(site))
    if (isWatched) looks.push(look(site))
    await site.advance(STEP_MS)
  }
  /** Resolves with the result of the work, and the time of its end. */
  const during = async <T>(work: () => T | Promise<T>) => {
    let end = 0
    const working = site.operator.run(async () => work()).finally(() => (end = time.now))
    await site.advance(1)
    while (end === 0) await step(false)
    return [await working, end] as const
  }
  await step(false)
  const [repair, from] = await during(() => incident.cause(site))
  if (isOfStore(incident)) for (const ms of EARLY_MS) time.after(ms, () => looks.push(look(site)))
  const to = time.now + (incident.seconds ?? 50) * 1_000
  while (to - time.now > 1) await step(time.now - from < WATCHED_MS || to - time.now < WATCHED_MS)
  const [, repaired] = await during(repair)
  while (time.now < repaired + (incident.recovery ?? 40) * 1_000) await step(false)
  scrapes.push(await scrape(site))
  looks.push(look(site))
  const events = incident.event ? JSON.parse(await site.settle(site.command('events', '--json'))).items : []
  return { incident, site, from, to, repaired, scrapes, events, looks: await site.settle(Promise.all(looks)) }
}

async function look(site: Site): Promise<Look> {
  const at = site.time.now
  const [json, screen, shown, answer] = await Promise.all([
    site.command('status', '--json'),
    site.command('status'),
    site.command('tx', 'show', site.shop.lasting),
    site.web
      .request(site.operator, `http://${site.servers[0]!.http}/api/v1/problems`, { timeoutMs: 15_000 })
      .catch(() => null)
  ])
  const status = json.startsWith('{') ? JSON.parse(json) : null
  return { at, status, screen, shown, console: answer?.ok ? JSON.parse(answer.text).items : null }
}

async function scrape({ servers, time, shop, xaService }: Site): Promise<Scrape> {
  const [ready, metrics] = [new Map<string, boolean>(), new Map<string, string>()]
  const running = servers.filter(({ isRunning }) => isRunning)
  for (const server of running) {
    ready.set(server.name, (await server.get('/health?probe=ready')).statusCode === 200)
    metrics.set(server.name, (await server.get('/metrics')).body)
  }
  return {
    at: time.now,
    ready,
    metrics,
    counts: { ...shop.counts },
    connections: shop.connections,
    hosts: running.map(({ host }) => host),
    isPartial: servers.some(({ isRunning, host }) => !isRunning && host.alive && !host.paused),
    ofService: xaService?.metrics ?? ''
  }
}
