// A backup and a restore of a million open transactions need no more memory than those of a few.
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { connect, NodeProgram, ServerProcess } from '../support/processes.ts'

const TRANSACTIONS = 1_000_000
const BATCH = 1_000
const MAX_RSS_MIB = 256
const TELL_RSS = `data:text/javascript,process.on('exit', () => console.error('RSS', process.resourceUsage().maxRSS))`

longTest('a million open transactions with their locks are backed up and restored in bounded memory', async (t) => {
  t.timeout(30 * 60_000)
  const folder = temporaryDirectory(t)
  const start = async (kv: string) => {
    const args = ['start', '--kv', kv, '--fragments', '4', '--port', '0', '--http-port', '0']
    const process = new ServerProcess(t, args, { NODE_OPTIONS: '--max-old-space-size=6144' })
    return { process, ...(await process.ready()) }
  }
  const run = async (...words: string[]) => {
    const since = performance.now()
    const program = new NodeProgram(t, ['--import', TELL_RSS, 'plugin/cli.ts', ...words])
    t.like(await program.exited, { code: 0 }, program.stderr)
    const mib = Number(/RSS (\d+)/.exec(program.stderr)![1]) / 1024
    t.log(`${words[0]}: ${((performance.now() - since) / 1000).toFixed(1)} s, ${mib.toFixed()} MiB\n${program.stdout}`)
    t.true(mib < MAX_RSS_MIB, `${mib} MiB`)
  }
  const source = await start(`sqlite:${folder}/source`)
  const client = await connect(t, { port: source.port, timeoutMs: 300_000 })
  await client.registerTM()
  await client.registerRM('db')
  for (let done = 0; done < TRANSACTIONS; done += BATCH) {
    const begin = { type: 1, timeout: 86_400_000, transactionName: 'order' }
    const begun = (await client.merged(Array(BATCH).fill(begin))) as unknown as { xid: string }[]
    const branch = { type: 11, branchType: BranchType.AT, resourceId: 'db', applicationData: '' }
    await client.merged(begun.map(({ xid }, i) => ({ ...branch, xid, lockKey: `t${i % 16}:${done + i}` })))
  }
  const file = join(folder, 'backup')
  await run('backup', file, '--kv', `sqlite:${folder}/source`)
  await source.process.kill('SIGKILL')
  t.true(statSync(file).size > 100 * TRANSACTIONS)
  await run('restore', file, '--kv', `sqlite:${folder}/target`)

  const { httpPort } = await start(`sqlite:${folder}/target`)
  const { fragments } = (await (await fetch(`http://127.0.0.1:${httpPort}/health/detail`)).json()) as any
  const sum = (what: string) => fragments.reduce((sum: number, fragment: any) => sum + fragment[what], 0)
  t.deepEqual([sum('transactions'), sum('locks')], [TRANSACTIONS, TRANSACTIONS])
})
