// Interoperability tests: runs several versions of Seata's Java client and the Go client with a coordinator and a cluster, and with a MariaDB for AT.
// Prints a line for each check. The last line is "N passed, N failed, N skipped".
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { parseVersion } from '../../tc-core/wire/messages/version.ts'
import { IS_LONG } from '../support/runs.ts'
import { runAccessKeys } from './access-keys.ts'
import { ClusterUnderTest } from './cluster.ts'
import { runAtCluster, runDiscovery } from './cluster-rounds.ts'
import { type Coordinator, startCoordinator } from './coordinator.ts'
import { runRegistries } from './discovery.ts'
import { runExample } from './example.ts'
import { GoClient } from './go-client.ts'
import { JavaClient } from './java-client.ts'
import { startMariaDb } from './mariadb.ts'
import { Matrix } from './matrix.ts'
import { findTool, Processes } from './processes.ts'
import { type Later, repairDirtyRow } from './repair.ts'
import {
  ALL_VERSIONS,
  allBut,
  CI_VERSIONS,
  CLUSTER_VERSIONS,
  GRPC,
  SCENARIOS,
  SETTING_SCENARIOS,
  SETTINGS,
  type Setting,
  settingsOf
} from './rounds.ts'
import { runClient, type Stage } from './stage.ts'
import { Tally } from './tally.ts'
import { runTunnel } from './tunnel.ts'

const USAGE = `node test/interop/run.ts [options]
  --versions A,B      versions of seata-all; default ${CI_VERSIONS.join()}
  --all               every version, every setting, and all of them through a cluster; writes test/interop/matrix.json
  --server HOST:PORT  a running coordinator; default: starts one, and then a cluster
  --skip A,B          what to skip: ${SCENARIOS.join(', ')}, go, registries, cluster, keys, tunnel, settings, or some: ${[GRPC, ...SETTINGS].map(({ feature }) => feature).join(', ')}
  --logs DIR          keep the logs of all programs in this folder
The slow parts need --all or LONG_TESTS=1.`

const TOOLS = ['java', 'javac', 'mvn', 'mariadb', 'mariadbd', 'mariadb-install-db', 'go', 'stunnel']

interface Options {
  readonly versions: readonly string[]
  readonly server: string | undefined
  readonly all: boolean
  readonly skip: readonly string[]
  readonly logs: string | undefined
}

function parseOptions(): Options | 'help' {
  const { values } = parseArgs({
    options: {
      versions: { type: 'string' },
      all: { type: 'boolean', default: false },
      server: { type: 'string' },
      skip: { type: 'string', default: '' },
      logs: { type: 'string' },
      help: { type: 'boolean', default: false }
    }
  })
  if (values.help) return 'help'
  const list = (text: string) => text.split(',').filter((part) => part !== '')
  const { server, logs, all, versions, skip } = values
  const chosen = versions === undefined ? (all ? ALL_VERSIONS : CI_VERSIONS) : list(versions)
  return { server, logs, all, versions: chosen, skip: list(skip) }
}

function readOptions(): Options {
  try {
    const options = parseOptions()
    if (options !== 'help') return options
    console.log(USAGE)
    process.exit(0)
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : error}\n${USAGE}`)
    process.exit(2)
  }
}

/** Whether a slow part runs. If not, it counts as skipped, like a `longTest`. */
function runsLong(part: string, { all, skip }: Options, tally: Tally): boolean {
  const isWanted = (all || IS_LONG) && !skip.includes(part)
  if (!isWanted) tally.skip(part, skip.includes(part) ? '--skip' : 'needs LONG_TESTS=1')
  return isWanted
}

/** The duration of each part. */
const took: string[] = []

async function timed<T>(part: string, work: () => Promise<T>): Promise<T> {
  const from = performance.now()
  try {
    return await work()
  } finally {
    took.push(`${part} ${Math.round((performance.now() - from) / 1000)} s`)
  }
}

/** After this line of output, while a transaction is open, the coordinator is restarted. */
const RESTART_LINE = 'ok reconnect: status before the restart'
/** After this one, a dirty row is repaired. */
const DIRTY_LINE = /^\w+ dirty: the later change must (go|stay): /
/** Earlier clients do not refuse to roll a dirty row back. */
const REFUSED_SINCE = parseVersion('1.6.0')

async function runVersion(
  client: JavaClient,
  stage: Stage,
  options: Options,
  at: { address: string; coordinator: Coordinator | null },
  settings: readonly Setting[]
): Promise<void> {
  const { skip } = options
  const skipped = [...skip, ...(at.coordinator ? [] : ['reconnect'])]
  if (parseVersion(client.version) < REFUSED_SINCE) skipped.push('dirty')
  const line = (text: string, say: (text: string) => void) => {
    const later = DIRTY_LINE.exec(text)?.[1] as Later | undefined
    const work = later
      ? repairDirtyRow(stage.database, at.address, later)
      : text.startsWith(RESTART_LINE) && at.coordinator?.restart()
    if (!work) return
    // The program waits for a line, whatever has happened.
    work.catch((error) => stage.tally.fail(later ? 'repair' : 'restart', error)).finally(() => say('\n'))
  }
  if (SCENARIOS.some((scenario) => !skipped.includes(scenario))) {
    await runClient(client, stage, { name: 'one', coordinator: at.address, skipped }, { line })
  }
  const more = runsLong('settings', options, stage.tally) ? settings : []
  for (const { feature, properties, needs, scenarios } of [GRPC, ...more]) {
    if (skip.includes(feature)) continue
    console.log(`seata-all ${client.version}, ${feature}`)
    const name = feature.replaceAll(' ', '-')
    const round = {
      name,
      feature,
      coordinator: at.address,
      properties,
      skipped: allBut(...(scenarios ?? SETTING_SCENARIOS))
    }
    const offered = await runClient(client, stage, needs === undefined ? round : { ...round, needs })
    if (!offered) console.log('not offered')
  }
}

/** Builds and runs the Go client. Returns null if it could not be built. */
async function runGo(stage: Stage, address: string): Promise<GoClient | null> {
  console.log('seata-go 1.2.0')
  const go = new GoClient(stage)
  try {
    await timed('go built', () => go.build())
  } catch (error) {
    stage.tally.fail('go', error)
    return null
  }
  await timed('go', () => go.run(address).catch((error) => stage.tally.fail('go', error)))
  return go
}

async function run(stage: Stage, cluster: ClusterUnderTest, options: Options): Promise<void> {
  const { processes, folder, tally } = stage
  const { versions, skip, all } = options
  const coordinator = options.server === undefined ? await startCoordinator(processes, folder) : null
  const address = options.server ?? coordinator!.address
  console.log(`coordinator ${address}\nexamples/first-transaction`)
  await timed('example', () => runExample(stage, address).catch((error) => tally.fail('example', error)))
  const go = skip.includes('go') ? null : await runGo(stage, address)
  if (go && coordinator && runsLong('go failures', options, tally)) {
    await timed('go failures', () => go.runFailures().catch((error) => tally.fail('go', error)))
    await timed('go restart', () => go.runRestart().catch((error) => tally.fail('go', error)))
  }
  const built: JavaClient[] = []
  for (const [i, version] of versions.entries()) {
    console.log(`seata-all ${version}`)
    const client = new JavaClient(processes, folder, version)
    try {
      await timed(`${version} built`, () => client.build())
      built.push(client)
      const settings = settingsOf(i, versions.length, all)
      await timed(version, () => runVersion(client, stage, options, { address, coordinator }, settings))
    } catch (error) {
      tally.fail(version, error)
    }
    // Save now, so that the results are kept if the run is interrupted.
    if (all) stage.matrix.save()
  }
  if (options.server !== undefined) return
  const newest = built.at(-1)
  if (newest && runsLong('keys', options, tally)) {
    console.log(`seata-all ${newest.version} with access keys`)
    await timed('access keys', () => runAccessKeys(newest, stage).catch((error) => tally.fail('access keys', error)))
  }
  if (runsLong('tunnel', options, tally)) {
    console.log('Java and Go clients through an encrypted tunnel')
    await timed('tunnel', () => runTunnel(newest, go, stage).catch((error) => tally.fail('tunnel', error)))
  }
  if (runsLong('registries', options, tally)) {
    console.log('seata-all 2.6.0 with registries')
    await timed('registries', () => runRegistries(stage).catch((error) => tally.fail('registries', error)))
  }
  if (!runsLong('cluster', options, tally)) return
  await timed('cluster started', () => cluster.start())
  if (go) {
    console.log('seata-go 1.2.0 at one gateway of a cluster')
    await timed('go at a cluster', () =>
      go.runAtCluster(cluster).catch((error) => tally.fail('go at a cluster', error))
    )
  }
  const clustered = all ? built : built.filter(({ version }) => CLUSTER_VERSIONS.includes(version))
  for (const [round, client] of clustered.entries()) {
    console.log(`seata-all ${client.version} at a cluster of three nodes and two gateways, ${cluster.grouplist}`)
    const failed = (error: unknown) => tally.fail(`${client.version} at a cluster`, error)
    await timed(`${client.version} at a cluster`, () => runAtCluster(client, stage, cluster, skip, round).catch(failed))
    await timed(`${client.version} raft`, () => runDiscovery(client, stage, cluster, skip).catch(failed))
    if (all) stage.matrix.save()
  }
}

async function main(): Promise<never> {
  const options = readOptions()
  const folder = mkdtempSync(join(tmpdir(), 'seata-interop-'))
  const logs = resolve(options.logs ?? join(folder, 'logs'))
  mkdirSync(logs, { recursive: true })
  const processes = new Processes(logs)
  const cluster = new ClusterUnderTest(folder)
  // Clean up, however the run ends.
  process.on('exit', () => {
    processes.killAll()
    cluster.killAll()
    if (options.logs !== undefined) cluster.writeLogs(logs)
    rmSync(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 })
  })
  process.on('SIGINT', () => process.exit(130))
  process.on('SIGTERM', () => process.exit(143))
  process.on('SIGHUP', () => process.exit(129))

  const tally = new Tally()
  const matrix = new Matrix()
  try {
    for (const tool of TOOLS) findTool(tool)
    const database = await timed('MariaDB', () => startMariaDb(processes, folder))
    await run({ processes, folder, database, tally, matrix }, cluster, options)
    if (options.all) matrix.save()
  } catch (error) {
    tally.fail('setup', error)
  }
  await processes.end()
  console.log(`took: ${took.join(', ')}`)
  console.log(`${tally.passed} passed, ${tally.failed} failed, ${tally.skipped} skipped`)
  process.exit(tally.failed === 0 && tally.passed > 0 ? 0 : 1)
}

await main()
