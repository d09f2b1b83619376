// The real command, once: a transaction over real sockets, `kill -9`, and a restart. The other tests with processes are in `npm run test:process`.
import test from 'ava'
import { BranchStatus, BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { SeataClient } from '../client/client.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { ServerProcess } from '../support/processes.ts'

test('a transaction and its row lock survive kill -9, and it is committed after the restart', async (t) => {
  const args = ['start', '--port', '0', '--http-port', '0', '--kv', `sqlite:${temporaryDirectory(t)}`]
  const start = async () => {
    const server = new ServerProcess(t, args)
    const client = await SeataClient.connect({ port: (await server.ready()).port })
    t.teardown(() => client.close())
    await client.registerTM()
    await client.registerRM('db')
    return { server, client }
  }
  const first = await start()
  const { xid } = await first.client.begin('order', 600_000)
  const { branchId } = await first.client.register(xid, 'db', BranchType.AT, 'stock:1')
  t.is((await first.server.kill('SIGKILL')).signal, 'SIGKILL')

  const { server, client } = await start()
  const committed: bigint[] = []
  client.onBranch = (branch, kind) => {
    if (kind === 'commit') committed.push(branch.branchId)
    return BranchStatus.PhaseTwo_Committed
  }
  t.is((await client.status(xid)).globalStatus, GlobalStatus.Begin)
  const other = await client.begin('another order')
  const lock = async () => (await client.register(other.xid, 'db', BranchType.AT, 'stock:1')).resultCode
  t.is(await lock(), 0, 'the row is still locked')
  t.is((await client.commit(xid)).globalStatus, GlobalStatus.Committed)
  await eventually(() => committed.includes(branchId), 'phase two')
  t.is(await lock(), 1, 'the row is free')
  t.is((await server.kill('SIGTERM')).code, 0)
})
