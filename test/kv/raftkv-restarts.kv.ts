// raftkv opens its folder with all confirmed writes: after kills at awkward moments, and after an upgrade.
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { checkout } from '../upgrade/released.ts'
import { buildRaftkv, command, RaftkvServers } from './raftkv-servers.ts'

/** The last release that keeps every log in Bolt. */
const WITH_BOLT = '6fe744f'
const LOG_FILE_BYTES = 8 * 2 ** 20

const ask = async (store: RaftkvServers, ...args: string[]) =>
  String(await command(store.nodes[await store.leader()]!, ...args))

longTest('a folder of 0.7.0 opens with its data', async (t) => {
  const store = await RaftkvServers.start(t, buildRaftkv(t, checkout(WITH_BOLT)), 1)
  for (const key of ['a', 'b', 'c']) await ask(store, 'SET', key, `old ${key}`)
  await ask(store, 'DEL', 'b')
  await store.killAll()
  store.startAll(buildRaftkv(t))
  await ask(store, 'SETNX', 'b', 'new b')
  t.is(await ask(store, 'MGET', 'a', 'b', 'c'), 'old a,new b,old c')
})

test.serial('a leader whose last entry was replaced can start again', async (t) => {
  const store = await RaftkvServers.start(t, buildRaftkv(t))
  const old = await store.leader()
  const others = [0, 1, 2].filter((id) => id !== old)
  await Promise.all(others.map((id) => store.kill(id)))
  await t.throwsAsync(command(store.nodes[old]!, 'SET', 'unconfirmed', '1'))
  await store.kill(old)
  for (const id of others) store.startMember(id)
  await store.leader()

  // With only one other member, nothing is confirmed without the old leader.
  for (const key of ['a', 'b']) {
    await store.killAll()
    for (const id of [old, others[0]!]) store.startMember(id)
    await ask(store, 'SET', key, key)
  }
  t.is(await ask(store, 'MGET', 'a', 'unconfirmed', 'b'), 'a,,b')
})

longTest('a member that was killed between two files of its log takes writes again', async (t) => {
  const store = await RaftkvServers.start(t, buildRaftkv(t), 1)
  const logFiles = () => globSync(join(store.folderOf(0), '*.wal')).sort()
  const listFile = join(store.folderOf(0), 'wal-meta.db')
  const list = readFileSync(listFile)
  await ask(store, 'SET', 'a', 'before')
  await ask(store, 'SET', 'large', 'x'.repeat(LOG_FILE_BYTES))
  await eventually(() => logFiles().length === 2, 'a second file')
  await store.killAll()
  // The folder as it was when the first file had just become full.
  rmSync(logFiles()[1]!)
  writeFileSync(listFile, list)

  store.startAll()
  await ask(store, 'SET', 'b', 'after')
  await store.killAll()
  store.startAll()
  t.is(await ask(store, 'MGET', 'a', 'b'), 'before,after')
  t.is(await ask(store, 'DEL', 'large'), '1')
})

test.serial(
  'a member that was killed between storing a snapshot and clearing its log takes writes again',
  async (t) => {
    const store = await RaftkvServers.start(t, buildRaftkv(t), 1)
    await ask(store, 'SET', 'a', 'older')
    await store.killAll()
    // A snapshot far beyond the end of the log, with the value `newer` for the key `a`, in Go's gob encoding.
    const state = Buffer.from('DX8EAQL/gAABDAEKAAAM/4AAAQFhBW5ld2Vy', 'base64')
    const place = { Version: 1, ID: '2-500-1', Index: 500, Term: 2, ConfigurationIndex: 1 }
    const meta = { ...place, Configuration: store.configuration, Size: state.length, CRC: '5+/lhFdVsyU=' }
    const folder = join(store.folderOf(0), 'snapshots', meta.ID)
    mkdirSync(folder)
    writeFileSync(join(folder, 'state.bin'), state)
    writeFileSync(join(folder, 'meta.json'), JSON.stringify(meta))

    store.startAll()
    await ask(store, 'SET', 'b', 'after')
    t.is(await ask(store, 'MGET', 'a', 'b'), 'newer,after')
  }
)
