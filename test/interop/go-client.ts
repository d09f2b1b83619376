// Builds the Go program, and runs it with a coordinator and with a cluster.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ClusterUnderTest } from './cluster.ts'
import { startCoordinator } from './coordinator.ts'
import { download, findTool } from './processes.ts'
import { SETTINGS } from './rounds.ts'
import { BEGUN, CHECK, type Stage, type Watcher } from './stage.ts'

const CLIENT = 'seata-go 1.2.0'
/** Features that the Go client lacks, or that work with no coordinator. docs/reference/compatibility.md has the details. */
const NOT_OFFERED = ['at', 'lock', 'xa', 'saga', ...SETTINGS.map(({ feature }) => feature), 'registry raft']

const SOURCES = join(import.meta.dirname, 'go')
/** Only ends a build that hangs. In CI, it starts with an empty cache and shares the cores with other tiers. */
const BUILD_MS = 1_500_000
const RUN_MS = 120_000
/** After this line of output, the leader of the newest transaction is killed. */
const KILL_AFTER = 'ok tcc: commit'

export class GoClient {
  readonly #stage: Stage
  readonly #program: string

  constructor(stage: Stage) {
    this.#stage = stage
    this.#program = join(stage.folder, 'go-client')
  }

  async build(): Promise<void> {
    const build = { command: findTool('go'), args: ['build', '-o', this.#program, '.'], cwd: SOURCES }
    await download(
      this.#stage.processes.run('build-go', build, BUILD_MS),
      'the Go module proxy (or what GOPROXY names)'
    )
    for (const feature of NOT_OFFERED) this.#stage.matrix.notOffered(CLIENT, feature)
  }

  /** Runs the program. Its checks count for this feature, or for their scenarios if there is none. */
  async run(coordinator: string, feature?: string, watcher: Watcher = {}, part: readonly string[] = []): Promise<void> {
    const { processes, folder, tally, matrix } = this.#stage
    const onLine = (line: string) => {
      const xid = BEGUN.exec(line)?.[1]
      if (xid !== undefined) return watcher.begun?.(xid)
      const [, verdict, scenario] = CHECK.exec(line) ?? []
      if (scenario === undefined) return
      watcher.line?.(line, () => {})
      matrix.count(CLIENT, feature ?? scenario, verdict === 'ok')
      tally.line(line)
    }
    const name = ['client-go', feature ?? [], part].flat().join('-')
    await processes.run(name, { command: this.#program, args: [coordinator, ...part], cwd: folder, onLine }, RUN_MS)
  }

  /** Lets confirms and cancels fail, at a coordinator that waits only a second for them. */
  async runFailures(): Promise<void> {
    const { processes, folder } = this.#stage
    const coordinator = await startCoordinator(processes, join(folder, 'go-failures'), [
      '--rpc-tc-request-timeout',
      '1000'
    ])
    await this.run(coordinator.address, undefined, {}, ['failures']).finally(() => coordinator.stop())
  }

  /** Restarts the coordinator within a transaction. */
  async runRestart(): Promise<void> {
    const { processes, folder } = this.#stage
    const coordinator = await startCoordinator(processes, join(folder, 'go-restart'))
    const line = (text: string) => {
      if (text.startsWith('ok reconnect: before'))
        void coordinator.restart().then(() => writeFile(join(folder, 'go-restarted'), ''))
    }
    await this.run(coordinator.address, undefined, { line }, ['restart']).finally(() => coordinator.stop())
  }

  /** Runs the program with one gateway of a cluster, and kills a leader. */
  async runAtCluster(cluster: ClusterUnderTest): Promise<void> {
    const killed: string[] = []
    try {
      await this.run(cluster.address(0), 'cluster', {
        begun: (xid) => cluster.setTarget(xid),
        line: (text) => {
          const node = killed.length === 0 && text.startsWith(KILL_AFTER) ? cluster.killTarget() : null
          if (node !== null) killed.push(node)
        }
      })
    } finally {
      await cluster.recover()
    }
    this.#stage.tally.check(
      killed.length > 0,
      `cluster: nodes were killed while ${CLIENT} ran, and nothing is left over: ${killed.join() || 'none'}`
    )
  }
}
