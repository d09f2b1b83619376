// The remedies of docs/guides/operate/upgrading-from-0x.md for one process that goes back from 0.2 to 0.1,
// each after an attempt without it.
import type { ExecutionContext } from 'ava'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { ANY_PORTS, LONG_MS, OpenWork, until } from '../kv/procedures/open-work.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { checkout } from './released.ts'

const outputOf = ({ stdout, stderr }: ServerProcess) => stdout + stderr

/** A store of 0.1 with open transactions. */
async function oldStore(t: ExecutionContext) {
  const [first, second] = [checkout('b8c4942'), checkout('73d68de')]
  const args = ['start', '--kv', `sqlite:${temporaryDirectory(t)}`, ...ANY_PORTS]
  const startFirst = () => new ServerProcess(t, args, {}, undefined, first)
  const creator = startFirst()
  const work = await new OpenWork(t).begin((await creator.ready()).port)
  await creator.kill('SIGTERM')

  async function upgrade(interval: number) {
    const process = new ServerProcess(t, [...args, '--snapshot-interval', `${interval}`], {}, undefined, second)
    const { port, httpPort } = await process.ready()
    const client = await connect(t, { port, timeoutMs: LONG_MS })
    await client.registerTM()
    await client.registerRM('db')
    const command = (...words: string[]) =>
      new ServerProcess(t, [...words, '--at', `127.0.0.1:${httpPort}`], {}, undefined, second)
    const runUntil = (line: RegExp) =>
      until(`${line} in the log`, async () => {
        if (line.test(outputOf(process))) return true
        await client.commit((await client.begin()).xid)
        return false
      })
    return { client, command, runUntil, stop: () => process.kill('SIGTERM') }
  }

  async function goBack(error: RegExp) {
    const early = startFirst()
    await until(`${error}`, () => error.test(outputOf(early)))
    await early.kill('SIGKILL')
    const { runUntil, stop } = await upgrade(10)
    await runUntil(/snapshot saved/)
    await stop()
    await work.end((await startFirst().ready()).port)
  }
  return { upgrade, goBack }
}

longTest('0.1 opens a store in which an operator has acted, once a snapshot follows', async (t) => {
  const { upgrade, goBack } = await oldStore(t)
  const { client, command, stop } = await upgrade(3_600)
  const rollback = command('tx', 'rollback', (await client.begin('held', 3_600_000)).xid, '--reason', 'test', '--yes')
  t.is((await rollback.exited).code, 0, rollback.stderr)
  await stop()
  await goBack(/effect 12 is not known to this version/)
})

longTest('0.1 opens a store with a delta snapshot, once a full one follows', async (t) => {
  const { upgrade, goBack } = await oldStore(t)
  const { client, runUntil, stop } = await upgrade(1)
  // A delta needs 4 MiB of packed transactions, and only the oldest beyond 10,000 are packed.
  const idle = async (bytes: number) =>
    client.register((await client.begin('idle', 3_600_000)).xid, 'db', BranchType.TCC, '', 'x'.repeat(bytes))
  for (let round = 0; round < 120; round++)
    await Promise.all(Array.from({ length: 100 }, () => idle(round < 15 ? 6_000 : 0)))
  await runUntil(/"base":\d+/)
  await stop()
  await goBack(/the manifest does not match its checksum/)
})
