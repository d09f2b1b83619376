// A real client orders while two of Seata's servers in db mode are replaced by ours, with their files and addresses.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { ExecutionContext } from 'ava'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { buildProgram } from '../drill/java-programs.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, realSleep } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { startJavaServers } from './java-servers.ts'
import { startShop } from './spring-shop.ts'

const JAVA_MS = 400_000
/** As in docs/guides/java/migration.md. */
const UNFINISHED = 'SELECT COUNT(*) FROM seata.branch_table'

async function site(t: ExecutionContext) {
  t.timeout(3 * JAVA_MS)
  const [program, seata] = await Promise.all([buildProgram(t, '2.6.0', 'Shop'), startJavaServers(t, 'db')])
  const { host, members } = seata
  const { java, count, taken } = await startShop(
    t,
    program,
    seata,
    members.map(({ port }) => `${host}:${port}`)
  )
  let [confirmed, isOrdering, ordering] = [0, false, Promise.resolve()]
  const order = async () => {
    while (isOrdering) {
      const results = await java.ask('order order order order')
      confirmed += results.match(/returns sold/g)?.length ?? 0
      await realSleep(50)
    }
  }
  const pause = () => {
    isOrdering = false
    return ordering
  }
  t.teardown(pause)
  return {
    seata,
    java,
    pause,
    /** The orders go on afterwards. */
    async sell() {
      const target = confirmed + 40
      if (!isOrdering) {
        isOrdering = true
        ordering = order()
      }
      await eventually(() => confirmed >= target, 'the sales', JAVA_MS)
    },
    untilSeataIsDone: () => eventually(async () => (await count(UNFINISHED)) === 0, 'the end of all branches', JAVA_MS),
    startOurs(i: number, port = members[i]!.port) {
      const file = members[i]!.process.spawnargs.join('\n').match(/location=file:(.*)/)![1]!
      const args = ['start', '--config', file, '--host', host, '--port', `${port}`, '--http-port', '0']
      return new ServerProcess(t, args, {}, temporaryDirectory(t))
    },
    startJava(i: number) {
      const child = spawn('java', members[i]!.process.spawnargs.slice(1), {
        stdio: 'ignore',
        cwd: temporaryDirectory(t)
      })
      t.teardown(() => child.kill('SIGKILL'))
      return child
    },
    async assertBalance() {
      await pause()
      const sales = () => count('SELECT COUNT(*) FROM sales')
      await eventually(async () => (await taken()) === (await sales()), 'the balance of stock and sales')
      t.log(`${await taken()} items left the stock for ${await sales()} sales, of which ${confirmed} were confirmed`)
      t.true((await sales()) >= confirmed)
    }
  }
}

function kill(child: ChildProcess): Promise<unknown> {
  child.kill('SIGKILL')
  return once(child, 'exit')
}

longTest('by the guide, and back again', async (t) => {
  const { seata, sell, pause, untilSeataIsDone, startOurs, startJava, assertBalance } = await site(t)
  await sell()
  await pause()
  await untilSeataIsDone()
  await t.throwsAsync(startOurs(0, 0).ready(), { message: /a server of Seata still/ }, 'even if it is idle')
  await Promise.all(seata.members.map(({ process }) => kill(process)))
  const ours = [startOurs(0), startOurs(1)]
  const [first] = await Promise.all(ours.map((one) => one.ready()))
  await sell()
  await assertBalance()

  const open = `http://${seata.host}:${first!.httpPort}/api/v1/transactions`
  await eventually(async () => ((await (await fetch(open)).json()) as { items: [] }).items.length === 0)
  await Promise.all(ours.map((one) => one.kill('SIGTERM')))
  startJava(0)
  await sell()
  await assertBalance()
  await t.throwsAsync(startOurs(1).ready(), { message: /a server of Seata still/ }, 'although our table is left')
})

longTest('by a careless rolling update', async (t) => {
  const { seata, java, sell, pause, untilSeataIsDone, startOurs, startJava, assertBalance } = await site(t)
  const xid = (await java.ask('abandonedOrder')).split(' ')[1]!
  await sell()
  await kill(seata.members[0]!.process)
  await t.throwsAsync(startOurs(0).ready(), { message: /a server of Seata still/ })
  await sell()
  await kill(seata.members[1]!.process)
  await t.throwsAsync(startOurs(1).ready(), { message: /unfinished transactions in branch_table/ })

  // As the refusal says.
  const again = startJava(0)
  await sell()
  await pause()
  const operator = await connect(t, { port: seata.port })
  await operator.registerTM()
  await operator.rollback(xid)
  await untilSeataIsDone()
  await kill(again)
  await Promise.all([startOurs(0).ready(), startOurs(1).ready()])
  await sell()
  await assertBalance()
})

longTest("while one of Seata's servers is back, ours begins no transaction", async (t) => {
  const { seata, java, startOurs, startJava, sell, pause, untilSeataIsDone } = await site(t)
  // The client starts only while it reaches a server.
  await java.ask('withoutBranches')
  await Promise.all(seata.members.map(({ process }) => kill(process)))
  const client = await connect(t, { host: seata.host, port: (await startOurs(1, 0).ready()).port })
  await client.registerTM()
  t.truthy((await client.begin()).xid)
  const back = startJava(0)
  await sell()
  await eventually(async () => /a server of Seata/.test((await client.begin()).msg))
  await pause()
  await untilSeataIsDone()
  await kill(back)
  await eventually(async () => Boolean((await client.begin()).xid))
})

longTest("in file mode, the branches in Seata's folder stop the first start", async (t) => {
  t.timeout(JAVA_MS)
  const seata = await startJavaServers(t, 'file')
  const file = seata.members[0]!.process.spawnargs.join('\n').match(/location=file:(.*)/)![1]!
  const start = () => new ServerProcess(t, ['start', '--config', file, '--port', '0', '--http-port', '0']).ready()
  const [tm, rm] = [await connect(t, { port: seata.port }), await connect(t, { port: seata.port })]
  await Promise.all([tm.registerTM(), rm.registerRM('shop')])
  const { xid } = await tm.begin('order', JAVA_MS)
  await rm.register(xid, 'shop', BranchType.AT, 'stock:1')
  await t.throwsAsync(start(), { message: new RegExp(`root.data, such as ${xid.split(':').at(-1)}\\.`) })
  await tm.rollback(xid)
  await kill(seata.members[0]!.process)
  await start()
})
