// What a release has put on hold stays on hold with this version, until an operator settles it.
import '../support/time-of-day.ts'

import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import test, { type ExecutionContext } from 'ava'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { startApp } from '../support/app.ts'
import { runCommand } from '../support/command.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { connect } from '../support/processes.ts'
import { setTime } from '../support/time-of-day.ts'
import { countsIn, expectEnd, whenClockReaches } from './contents.ts'
import { LAST } from './released.ts'
import { type DataSet, HOLDS, load, putFiles } from './stored.ts'

async function storeWith(t: ExecutionContext, scheme: string, files: DataSet['values']): Promise<string> {
  const folder = temporaryDirectory(t)
  putFiles(folder, files)
  if (scheme !== 'backup') return `${scheme}:${folder}`
  const kv = `sqlite:${folder}/data`
  const said = await runCommand(['restore', join(folder, 'backup'), '--planned-move', '--kv', kv])
  t.regex(said.join(), /starts on hold/)
  return kv
}

test('the last release has stored a hold, a backup of it, and transactions that stay paused after a hold', (t) => {
  const holdIn = (store: string) => load(`${LAST}-${store}-hold`).contents.hold!.isOn
  t.deepEqual(['sqlite', 'backup', 'lmdb'].map(holdIn), [true, true, false])
})

test('the store that 2.0.0 has put on hold has its mark in the halt note', (t) => {
  t.true([...load('340a523-sqlite-hold').values.values()].some((file) => file.includes('"node":"the hold"')))
})

const sets = HOLDS.map((name) => ({ name, ...load(name) }))

for (const { name, contents, values } of sets.sort((a, b) => a.contents.writtenAt - b.contents.writtenAt))
  test.serial(`${name} opens on hold, and an operator ends all of it`, async (t) => {
    setTime(contents.writtenAt)
    await whenClockReaches(contents.writtenAt)
    const { app, port } = await startApp(t, { kv: await storeWith(t, name.split('-')[1]!, values) })
    const at = await app.listen({ host: '127.0.0.1', port: 0 })
    const operate = (...words: string[]) => runCommand([...words, '--reason', 'a test', '--yes', '--at', at])
    const counts = async () => countsIn((await app.inject('/health/detail')).json())
    await eventually(async () => isDeepStrictEqual(await counts(), contents.counts), 'all transactions and locks')
    const client = await connect(t, { port })
    await client.registerTM()
    const { isOn, paused } = contents.hold!
    const undecided = contents.open.filter(({ status }) => status === GlobalStatus.Begin)
    if (isOn) {
      t.regex((await client.begin()).msg, /on hold/)
      // The hold ends only if the earlier pauses count too.
      for (const { xid } of undecided) if (!paused.includes(xid)) await operate('tx', 'pause', xid)
      await operate('end-hold')
    }
    t.like(await client.commit((await client.begin()).xid), { globalStatus: GlobalStatus.Committed })
    for (const { xid, status } of contents.ended) t.is((await client.outcome(xid)).globalStatus, status, xid)
    await expectEnd(t, port, contents, counts, async ({ xid, isVetoed }, kind) => {
      t.regex((await client.commit(xid)).msg, /on hold/)
      const declare = (outcome: string) =>
        operate('tx', 'declare', xid, '--outcome', outcome, '--confirm', `declare ${outcome} ${xid}`)
      if (isVetoed) await t.throwsAsync(declare('committed'), { message: /cannot be committed/ })
      await declare(kind === 'commit' && !isVetoed ? 'committed' : 'rolled-back')
    })
  })
