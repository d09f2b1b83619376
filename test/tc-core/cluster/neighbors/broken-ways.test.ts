// Phase two when connections change meanwhile: links that break, and RMs that answer over another gateway than the one that called them.

import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import test from 'ava'
import { FrameReader } from '../../../../tc-core/wire/frame.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import type { BranchEnd } from '../../../client/client.ts'
import type { TestContext } from '../../../support/context.ts'
import { eventually } from '../../../support/eventually.ts'
import { freePort } from '../../../support/ports.ts'
import { TestCluster } from '../cluster.ts'

async function listening(server: ReturnType<typeof createServer>): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return (server.address() as AddressInfo).port
}

/** A node behind a proxy, and the connections of the proxy. */
async function behindProxy(t: TestContext) {
  const target = await freePort()
  const sockets = new Set<Socket>()
  const proxy = createServer((near) => {
    const far = connect(target, '127.0.0.1')
    for (const [from, to] of [
      [near, far],
      [far, near]
    ] as const) {
      sockets.add(from.on('error', () => {}).on('close', () => to.destroy()))
      from.pipe(to)
    }
  })
  const advertise = `127.0.0.1:${await listening(proxy)}`
  t.teardown(() => proxy.close())
  const cluster = new TestCluster(t, { fragments: 1, lockParts: 1, replicas: 1 })
  await cluster.node('n1', { advertise, port: target })
  await cluster.led()
  return { cluster, sockets }
}

for (const [how, outcome] of [
  ['commit', GlobalStatus.Committed],
  ['rollback', GlobalStatus.Rollbacked]
] as const) {
  test(`a ${how} is answered with its outcome when the link of its gateway breaks meanwhile`, async (t) => {
    const { cluster, sockets } = await behindProxy(t)
    const tm = await (await cluster.gateway({ name: 'g1' })).client()
    const links = [...sockets]
    const rm = await (await cluster.gateway({ name: 'g2' })).client()
    await rm.registerRM('tcc')
    const { xid } = await tm.begin()
    await rm.register(xid, 'tcc', BranchType.TCC)
    rm.onBranch = async () => {
      for (const socket of links) socket.destroy()
      await eventually(() => sockets.size > links.length + 2, 'the link is up again')
      return how === 'commit' ? BranchStatus.PhaseTwo_Committed : BranchStatus.PhaseTwo_Rollbacked
    }
    t.is((await tm[how](xid)).globalStatus, outcome)
  })
}

test('an answer that arrives over another gateway completes the call of its branch and no other', async (t) => {
  const cluster = new TestCluster(t, { fragments: 1, lockParts: 1, replicas: 1 })
  await cluster.node('n1')
  await cluster.led()
  const [one, two] = await Promise.all(['g1', 'g2'].map(async (name) => (await cluster.gateway({ name })).client()))
  let id = 0
  const ids = new FrameReader(
    (frame) => void (id = frame.id),
    () => {}
  )
  one!.socket.prependListener('data', (chunk: Buffer) => ids.push(Buffer.from(chunk)))
  await one!.registerTM()
  for (const rm of [one!, two!]) await rm.registerRM('tcc')
  const asked: { id: number; request: BranchEnd }[] = []
  one!.onBranch = (request) => {
    asked.push({ id, request })
    return 'silent'
  }
  const commits = []
  for (let n = 1; n <= 2; n++) {
    const { xid } = await one!.begin()
    await one!.register(xid, 'tcc', BranchType.TCC)
    commits.push(one!.commit(xid))
    await eventually(() => asked.length === n)
  }
  // Each with the id of the other.
  for (const [i, { request }] of asked.entries()) {
    const { xid, branchId } = request
    const branchStatus = i === 0 ? BranchStatus.PhaseTwo_Committed : BranchStatus.PhaseTwo_CommitFailed_Retryable
    two!.send({ type: 4, resultCode: 1, xid, branchId, branchStatus }, 1, asked[1 - i]!.id)
  }
  t.is((await commits[0]!).globalStatus, GlobalStatus.Committed)
  t.is((await commits[1]!).globalStatus, GlobalStatus.CommitRetrying)
})
