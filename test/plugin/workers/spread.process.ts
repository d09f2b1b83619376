// Workers spread a busy table as nodes do. That needs hundreds of requests a second, so the test depends on the machine.
import type { TableStatus } from '../../../tc-core/cluster/admin/table-view.ts'
import { BranchStatus, BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { measurement } from '../../support/measuring.ts'
import { connect, ServerProcess } from '../../support/processes.ts'
import { WorkersProcess } from './servers.ts'

const CALLERS = 64
const ROWS = [...'abcdefgh']

measurement(
  'workers spread a hot table, and a single process keeps the locks from before and during the move',
  async (t) => {
    const kv = `sqlite:${temporaryDirectory(t)}`
    const clientOf = async (server: ServerProcess) => {
      const client = await connect(t, { port: (await server.ready()).port, timeoutMs: 30_000 })
      await client.registerTM()
      await client.registerRM('db')
      client.onBranch = () => BranchStatus.PhaseTwo_Committed
      return client
    }
    const workers = new WorkersProcess(t, 4, kv)
    let client = await clientOf(workers)
    const lock = async (row: string) => {
      const { xid } = await client.begin('hot', 600_000)
      return { xid, isLocked: (await client.register(xid, 'db', BranchType.AT, `hot:${row}`)).resultCode === 1 }
    }
    const holders = await Promise.all(ROWS.slice(0, 4).map(lock))
    const settings = ['cluster', 'set', 'sampleInterval=300', 'spreadAbove=1', 'balanceAbove=0']
    const command = new ServerProcess(t, [...settings, '--at', `127.0.0.1:${workers.httpPort}`])
    t.is((await command.exited).code, 0, command.stderr)
    let tables: readonly TableStatus[] = []
    let row = 0
    const load = Array.from({ length: CALLERS }, async () => {
      while (tables.length === 0) await client.commit((await lock(String(row++))).xid)
    })
    await eventually(async () => (tables = (await workers.nodes())[0]!.tables).length > 0, 'the move of the table')
    await Promise.all(load)
    t.deepEqual([tables[0]!.table, tables[0]!.to?.length], ['hot', 4])
    holders.push(...(await Promise.all(ROWS.slice(4).map(lock))))
    t.true(holders.every(({ isLocked }) => isLocked))
    await workers.kill('SIGTERM')

    client = await clientOf(new ServerProcess(t, ['start', '--kv', kv, '--port', '0', '--http-port', '0']))
    const lockable = async () => (await Promise.all(ROWS.map(lock))).filter(({ isLocked }) => isLocked).length
    t.is(await lockable(), 0)
    for (const { xid } of holders) await client.commit(xid)
    t.is(await lockable(), ROWS.length)
  }
)
