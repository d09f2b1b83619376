// The troubles of the judge, and the sites in which it plants them.
import { GlobalCommit, GlobalRollback } from '../../tc-core/wire/messages/index.ts'
import { LimitedCore, SharedCores } from '../bench/scale/cores.ts'
import { drawnCases } from './drawn-cases.ts'
import * as failing from './failing-services.ts'
import type { Setup } from './site.ts'
import * as troubles from './troubles.ts'

const SITES = {
  peers: {},
  'one peer': { peers: 1 },
  cluster: { nodes: 3 },
  'six nodes': { nodes: 6 },
  'one fragment': { nodes: 1, fragments: 1 },
  'six fragments': { nodes: 3, fragments: 6 },
  '64 fragments': { nodes: 3, fragments: 64 }
} satisfies Record<string, Setup>

const shared = (count: number, others: number) =>
  troubles.starvedNodes(() => {
    const cores = new SharedCores(count, others)
    return () => cores
  })

type Row = [trouble: troubles.Trouble, slowness: number, ...sites: (keyof typeof SITES)[]]

const ROWS: Record<string, Row> = {
  'a service is slow': [troubles.slowService, 1, 'peers', 'cluster'],
  'a service fails': [failing.brokenServices(1), 1, 'one peer', 'peers'],
  'three services fail': [failing.brokenServices(3), 1, 'one peer'],
  'a service with much data fails in a small heap': [failing.smallHeap('fails', 20_000, 500, 16), 1, 'one peer'],
  'a service with much data hangs in a small heap': [failing.smallHeap('hangs', 20_000, 500, 16), 1, 'one peer'],
  'a service fails in a small heap': [failing.smallHeap('fails', 200, 4_000, 30), 1, 'peers', 'cluster'],
  'many retries fail': [failing.manyRetries(20_000), 1, 'one peer'],
  'very many retries fail': [failing.manyRetries(100_000), 1, 'peers', 'six fragments', '64 fragments'],
  'very many retries find no service': [failing.manyRetries(100_000, { isAway: true }), 1, 'one peer', 'cluster'],
  'retries with much data fail': [failing.manyRetries(2_500, { dataBytes: 30_000 }), 1, 'one peer'],
  'a rollback fails beside a backlog': [failing.backlogBeside, 1, 'one peer'],
  'a service is repaired': [troubles.repairedService('AT'), 1, 'cluster', 'peers'],
  'a service is repaired while its callers wait': [troubles.repairedService('TCC'), 1, 'peers'],
  'the old calls of a service hang': [troubles.oldCallsHang, 1, 'peers'],
  'a service is partly repaired': [troubles.partlyRepairedService, 1, 'peers'],
  'an idle service has long calls': [troubles.longCalls, 1, 'peers', 'one peer'],
  'a few drawn cases': [drawnCases(1, 4), 1, 'peers'],
  'many drawn cases': [drawnCases(100 * Number(process.env.SEED ?? 1), 20), 1, 'peers', 'one peer', 'cluster'],
  'a service is slow while its callers wait': [troubles.waitingCallers, 1, 'one peer', 'peers'],
  'a service hangs': [troubles.hangingService('AT'), 1, 'cluster', 'peers'],
  'a service hangs while its callers wait': [troubles.hangingService('TCC'), 1, 'peers', 'cluster'],
  'a service returns to rollbacks': [troubles.backlog(GlobalRollback.code, true), 1, 'cluster', 'peers'],
  'a service returns to commits': [troubles.backlog(GlobalCommit.code, true), 1, 'peers', 'cluster'],
  'all callers of a service roll back at once': [troubles.backlog(GlobalRollback.code, false), 1, 'cluster', 'peers'],
  'other programs take the cores': [shared(2, 3), 25, 'cluster', 'peers', 'six nodes'],
  'the nodes share three cores': [shared(3, 0), 50, 'six nodes', 'cluster'],
  'the nodes have a CPU limit': [
    troubles.starvedNodes(() => () => new LimitedCore(0.3)),
    15,
    'cluster',
    'peers',
    'six nodes'
  ],
  'one path to the store is slow': [troubles.slowPath, 60, 'cluster', 'peers'],
  'a table saturates its node': [troubles.saturation('AT', 1.3), 50, 'six nodes'],
  'the only fragment is saturated': [troubles.saturation('TCC', 1.1), 50, 'peers'],
  'a fivefold burst': [troubles.burst(), 15, 'peers', 'one peer', 'cluster', 'six nodes'],
  'a fivefold burst on shared cores': [troubles.burst(() => new SharedCores(2, 3)), 10, 'cluster', 'peers'],
  'a fivefold burst of TCC': [troubles.burst(undefined, 'TCC'), 15, 'peers', 'cluster'],
  'a fivefold burst for a minute': [troubles.burst(undefined, 'AT', 60), 15, 'peers', 'cluster'],
  'snapshots are due': [troubles.dueSnapshots, 1, 'cluster', 'peers', 'one fragment', '64 fragments'],
  'the quota is small': [troubles.smallQuota, 1, 'cluster', 'one fragment', '64 fragments']
}

/** These run for every change, and the others with LONG_TESTS=1. */
const QUICK = [
  'peers: a service is slow',
  'peers: a service is partly repaired',
  'one peer: a service with much data fails in a small heap',
  'one peer: many retries fail',
  'peers: the old calls of a service hang',
  'cluster: a service hangs',
  'peers: a service returns to commits',
  'cluster: all callers of a service roll back at once',
  'peers: a fivefold burst on shared cores',
  'one fragment: the quota is small'
]

export const CASES = Object.entries(ROWS).flatMap(([name, [trouble, slowness, ...sites]]) =>
  sites.map((site) => {
    const title = `${site}: ${name}`
    return { title, trouble, setup: { ...SITES[site], slowness }, isLong: !QUICK.includes(title) }
  })
)
