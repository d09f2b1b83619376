// `npm run bench -- hot-row`: Seata's Java client changes one row of MariaDB from 64 threads, and rolls back every tenth transaction. It does so on our
// coordinator with and without queues, and on Seata's own server, in turn.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { findTool } from '../../interop/processes.ts'
import { buildJavaClient, Dialogue } from '../../java/java-client.ts'
import { peer } from '../peer-side.ts'
import { makeDir, ours, type Side, started, stop } from '../servers.ts'
import { spread } from './compare.ts'
import { startInventory } from './inventory.ts'

const DATA = join(import.meta.dirname, '../data')
const CALLERS = '64'
const WARMUP_MS = 10_000
const ROUND_MS = 5_000
const MODES = { 'each statement commits by itself': true, 'local transactions, as with @Transactional': false }
const PEER = { logLevel: 'WARN', heap: '1024m', mode: 'file', flush: 'async', jvm: [], pinned: false } as const

export async function measureHotRow(args: string[]): Promise<void> {
  const options = {
    rounds: { type: 'string', default: '3' },
    'lock-wait': { type: 'string', default: '200' }
  } as const
  const { values } = parseArgs({ args, options })
  mkdirSync(DATA, { recursive: true })
  const classPath = await buildJavaClient(makeDir(DATA, 'java'))
  const withWait = (ms: string) => ours(DATA, { name: `ours, lockWait ${ms}`, options: ['--lock-wait', ms] })
  const start = async (side: Side) => {
    const server = await side.start([])
    const inventory = await startInventory(makeDir(DATA, 'mariadb'), 1)
    const client = new Dialogue(findTool('java'), [
      '-cp',
      classPath,
      'HotRow',
      `${server.host}:${server.port}`,
      inventory.java.url,
      CALLERS
    ])
    started.add(client.child.pid!)
    const run = async (ms: number, autoCommit: boolean) => {
      const begun = performance.now()
      const [committed = 0, rolledBack = 0, gaveUp = 0] = (await client.ask(`${ms} ${autoCommit}`))
        .split(' ')
        .map(Number)
      const perSecond = (committed * 1000) / (performance.now() - begun)
      await inventory.java.settle(committed)
      return { perSecond, gaveUp: (100 * gaveUp) / (committed + rolledBack + gaveUp) }
    }
    const end = async () => {
      await stop(client.child, 'SIGKILL')
      await server.stop()
      await inventory.stop()
    }
    await run(WARMUP_MS, true)
    return { name: side.name, run, end }
  }
  const sides = []
  for (const side of [withWait(values['lock-wait']), withWait('0'), peer(DATA, PEER, "Seata's server")])
    sides.push(await start(side))
  for (const [what, autoCommit] of Object.entries(MODES)) {
    const rounds = new Map(sides.map((side) => [side, [] as { perSecond: number; gaveUp: number }[]]))
    for (let round = 0; round < Number(values.rounds); round++)
      for (const side of round % 2 === 0 ? sides : sides.toReversed())
        rounds.get(side)!.push(await side.run(ROUND_MS, autoCommit))
    console.log(what)
    for (const [{ name }, all] of rounds)
      console.log(
        `  ${name}: ${spread(all.map(({ perSecond }) => perSecond))} commits/s, ${spread(
          all.map(({ gaveUp }) => gaveUp),
          1
        )} % give up`
      )
  }
  for (const { end } of sides) await end()
}
