// When a node with its own etcd is ready, and what it says while its member does not vote. The etcd program and the members are stand-ins.
import { mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { mock } from 'node:test'
import test, { type ExecutionContext } from 'ava'
import { configure } from '../../../plugin/config/config.ts'
import { ManagedEtcd } from '../../../plugin/managed-etcd/managed-etcd.ts'
import type { EtcdMember } from '../../../plugin/managed-etcd/members.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { freePort, silentServer } from '../../support/ports.ts'
import { type Answering, standInMember } from './stand-in.ts'

const PROGRAM = '#!/bin/sh\n[ "$1" = --version ] && echo "etcd Version: 3.5.0" || exec sleep 600\n'
const WAIT_MS = 30_000

/** A node without data listens at the address of its member, and asks there later, so the port has to be known. */
async function unusedAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`
}

const idOf = (name: string) => String(Number.parseInt(name, 36))

const memberAt = (name: string, client: string): EtcdMember => ({
  ID: idOf(name),
  name,
  peerURLs: [`http://${name}:2`],
  clientURLs: [`http://${client}`]
})

/** A cluster of etcd whose members all give the same answers. It refuses the call `refused`, and counts how often. */
async function fakeCluster(t: ExecutionContext, voters: number, refused: 'add' | 'promote') {
  const cluster = { members: [] as EtcdMember[], refused: refused as string, refusals: 0, client: '', own }
  function own(isLearner: boolean): EtcdMember {
    const member = { ...memberAt('own', cluster.client), isLearner }
    cluster.members = [...cluster.members.filter(({ ID }) => ID !== member.ID), member]
    return member
  }
  const answer: Answering = (path) => {
    const call = path.replace('Cluster/Member', '').toLowerCase()
    if (call === cluster.refused) {
      cluster.refusals++
      return 'not now'
    }
    const member = call === 'add' || call === 'promote' ? own(call === 'add') : undefined
    return { header: { cluster_id: '7', member_id: idOf('n0') }, member, members: cluster.members }
  }
  cluster.client = await standInMember(t, answer)
  cluster.members = Array.from({ length: voters }, (_, i) => memberAt(`n${i}`, cluster.client))
  return Object.assign(cluster, { answer })
}

/** Starts the etcd of a node that is one of `founders` nodes in its own `join`. With `restartedAt` it has data, and its member answers there. */
async function starting(t: ExecutionContext, client: string, { founders = 3, restartedAt = '' } = {}) {
  const folder = temporaryDirectory(t)
  writeFileSync(join(folder, 'etcd'), PROGRAM, { mode: 0o755 })
  if (restartedAt) {
    mkdirSync(join(folder, 'member', 'wal'), { recursive: true })
    writeFileSync(join(folder, 'member', 'wal', '0.wal'), '')
  }
  const { PATH } = process.env
  process.env.PATH = `${folder}${delimiter}${PATH}`
  const warnings: string[] = []
  const nothing = () => {}
  const own = restartedAt || (await unusedAddress())
  const etcd = new ManagedEtcd({
    config: configure({ kv: `etcd:${folder}` }, 'node'),
    name: 'own',
    topology: {
      ip: '127.0.0.1',
      own: { link: 'own:1', client: own, peer: 'own:2' },
      others: [{ link: 'n0:1', client, peer: 'n0:2' }],
      isShared: false,
      founders: ['own:1', ...Array.from({ length: founders - 1 }, (_, i) => `n${i}:1`)]
    },
    logger: { debug: nothing, info: nothing, error: nothing, warn: (_, text) => void warnings.push(text) },
    protect: () => nothing
  })
  t.teardown(async () => {
    process.env.PATH = PATH
    // The node does not hold the process for its etcd.
    const alive = setInterval(nothing, WAIT_MS)
    await etcd.stop()
    clearInterval(alive)
  })
  const node = { etcd, own, warnings, isReady: false, ready: () => eventually(() => node.isReady, 'the start') }
  etcd.start().then(
    () => (node.isReady = true),
    (error: Error) => error.name === 'AbortError' || t.log(error)
  )
  return node
}

test.serial('a node that has waited in vain for its vote warns, and has trouble until its member votes', async (t) => {
  const cluster = await fakeCluster(t, 2, 'promote')
  const node = await starting(t, cluster.client)
  await eventually(() => cluster.refusals >= 2)
  t.false(node.isReady)
  const now = performance.now.bind(performance)
  mock.method(performance, 'now', () => now() + WAIT_MS)
  t.teardown(() => mock.restoreAll())
  await node.ready()
  t.regex(node.warnings.join(), /the node begins without its etcd member/)
  t.regex(node.etcd.health.trouble ?? '', /does not vote yet/)
  t.regex(node.etcd.absence!, /does not vote yet/)
  await standInMember(t, cluster.answer, Number(node.own.split(':')[1]))
  cluster.refused = ''
  await eventually(() => node.etcd.health.trouble === null, 'the end of the trouble')
  t.false(cluster.members.at(-1)!.isLearner)
})

test.serial('a node that is restarted while its member is a learner waits for the vote', async (t) => {
  const cluster = await fakeCluster(t, 2, 'promote')
  cluster.own(true)
  const node = await starting(t, cluster.client, { restartedAt: await standInMember(t, cluster.answer) })
  await eventually(() => cluster.refusals >= 2)
  t.false(node.isReady)
  cluster.refused = ''
  await node.ready()
  t.is(node.etcd.health.trouble, null)
  t.deepEqual(node.warnings, [])
})

for (const founders of [8, 14]) {
  test.serial(`one of ${founders} founders does not wait for a member when there are seven`, async (t) => {
    const cluster = await fakeCluster(t, 7, 'add')
    const node = await starting(t, cluster.client, { founders })
    await node.ready()
    t.is(node.etcd.health.trouble, null)
    t.is(cluster.refusals, 0, 'it does not ask to be added')
  })
}

test.serial('a founder does not wait for the place of a lost member, which only a running node can take', async (t) => {
  const cluster = await fakeCluster(t, 2, 'add')
  cluster.members.push(memberAt('lost', await silentServer(t)))
  const node = await starting(t, cluster.client)
  await node.ready()
  t.regex(node.etcd.health.trouble ?? '', /does not take in this member while lost does not answer/)
})

test.serial('a founder waits to be taken in while other members have only just joined', async (t) => {
  const cluster = await fakeCluster(t, 2, 'add')
  // One does not know yet that it votes, and tells only its status. The other has not announced its address.
  const promoted = await standInMember(t, (call) => (call === 'Maintenance/Status' ? {} : 'not for a learner'))
  cluster.members.push(memberAt('promoted', promoted), { ID: idOf('new'), peerURLs: ['http://new:2'] })
  const node = await starting(t, cluster.client, { founders: 5 })
  await eventually(() => cluster.refusals >= 3)
  t.false(node.isReady)
})
