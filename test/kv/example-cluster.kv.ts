// examples/cluster works as its README says: it starts, both gateways commit, killed processes are restarted, and Ctrl-C stops everything.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { SeataClient } from '../client/client.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'

const root = join(import.meta.dirname, '../..')
/** The ports in examples/cluster/run.ts. */
const PORTS = [2379, 2380, 2381, 2382, 2383, 2384, 9091, 9092, 9093, 7191, 7192, 7193, 8091, 8092, 7091, 7092]

async function isFree(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  const taken = await once(socket, 'connect').then(
    () => true,
    () => false
  )
  socket.destroy()
  return !taken
}

/** Returns an offset with which all ports are free and below the range of ephemeral ports. */
async function freeShift(): Promise<number> {
  for (let shift = 10_000 + Math.floor(Math.random() * 8000); ; shift++) {
    const free = await Promise.all(PORTS.map((port) => isFree(port + shift)))
    if (free.every(Boolean)) return shift
  }
}

longTest(
  'the example starts, commits through each gateway and across both, restarts killed processes, and stops',
  async (t) => {
    const shift = await freeShift()
    const run = spawn(process.execPath, [join(root, 'examples/cluster/run.ts'), '--shift', String(shift)], {
      stdio: ['ignore', 'pipe', 'inherit']
    })
    let out = ''
    run.stdout.on('data', (chunk: Buffer) => (out += chunk))
    const exited = once(run, 'exit')
    t.teardown(async () => {
      // The second signal kills processes that the first one did not stop.
      if (run.exitCode !== null) return
      run.kill('SIGTERM')
      run.kill('SIGTERM')
      await exited
    })
    await eventually(() => out.includes('ready; Ctrl-C stops all') || run.exitCode !== null, 'a ready cluster', 90_000)
    t.regex(out, /ready; Ctrl-C stops all/)

    const clients: SeataClient[] = []
    for (const port of [8091, 8092]) {
      const client = await SeataClient.connect({ port: port + shift })
      t.teardown(() => client.close())
      await client.registerTM()
      await client.registerRM('stock')
      clients.push(client)
    }
    const [a, b] = clients as [SeataClient, SeataClient]
    for (const [begins, commits] of [
      [a, a],
      [b, b],
      [a, b]
    ] as const) {
      const { xid, resultCode } = await begins.begin()
      t.is(resultCode, 1)
      t.is((await begins.register(xid, 'stock', BranchType.TCC)).resultCode, 1)
      t.is((await commits.commit(xid)).globalStatus, GlobalStatus.Committed)
    }

    process.kill(Number(/^n1 +pid (\d+)/m.exec(out)![1]), 'SIGKILL')
    const { xid } = await a.begin()
    t.is((await b.commit(xid)).globalStatus, GlobalStatus.Committed)
    await eventually(() => /^n1 is started again, pid \d+$/m.test(out), 'n1 started again')

    const folder = /^data and logs in (.*)$/m.exec(out)![1]!
    t.true(existsSync(folder))
    run.kill('SIGINT')
    t.deepEqual(await exited, [0, null])
    t.regex(out, /all stopped\n$/)
    t.false(existsSync(folder))
    for (const port of PORTS) t.true(await isFree(port + shift), `port ${port + shift} is still taken`)
  }
)
