// The test kit with a database. test/plugin/testing/ has the rest.
import { createClient } from '../../../../plugin/client/index.ts'
import { testCoordinator } from '../../../../plugin/testing/index.ts'
import { PATIENCE_MS } from '../../../support/eventually.ts'
import { silentLog } from '../../../support/log.ts'
import { testOfTutorial } from '../shop/shop-cases.ts'
import { add, BROKEN, take, xaTest } from './harness.ts'

const PATIENT = { timeout: PATIENCE_MS }
const DAY_MS = 24 * 3_600_000
const COMMON = { applicationId: 'shop', logger: silentLog, connectTimeout: PATIENCE_MS }

xaTest(
  'the kit repeats effects but no SQL of a fence, and jumps over pauses and delays',
  async (t, { pool, stock }) => {
    await using kit = await testCoordinator()
    const seata = await createClient({ ...kit.options, ...COMMON, pool: pool() })
    const seen: string[] = []
    let isDown = true
    const mail = seata.afterCommit('mail', {
      run: (text: string) => (isDown ? Promise.reject(BROKEN) : seen.push(text))
    })
    const steps = (['local', 'external'] as const).map((effects, index) =>
      seata.step(effects, {
        effects,
        run() {},
        compensate: (_, { client }) => client.query(take(index + 1)).then(() => seen.push(effects))
      })
    )
    await t.throwsAsync(
      seata.transaction({}, () =>
        steps[0]!()
          .then(() => steps[1]!())
          .then(() => Promise.reject(BROKEN))
      )
    )
    await kit.settled(PATIENT)
    t.deepEqual(
      [seen.splice(0), await stock()],
      [
        ['external', 'external', 'local', 'local'],
        [9, 9]
      ]
    )

    await seata.transaction({}, async () => [await mail('now'), await mail('later', { delay: DAY_MS })])
    while (!(await mail.pending())[0]?.error) await kit.settled({ timeout: 1 }).catch(() => {})
    await t.throwsAsync(kit.settled({ timeout: 1 }), { message: /a message mail of shop is not sent: broken$/ })
    isDown = false
    for (const [ms, expected] of [
      [0, ['now', 'now']],
      [DAY_MS / 2, []],
      [DAY_MS / 2, ['later', 'later']]
    ] as const) {
      await kit.advance(ms)
      await kit.settled(PATIENT)
      t.deepEqual(seen.splice(0), expected)
    }

    await seata.transaction({}, () => Promise.all([...'abc'].map((text) => mail(text, { delay: DAY_MS }))))
    await kit.advance(DAY_MS)
    await kit.settled(PATIENT)
    t.is(seen.sort().join(''), 'aabbcc')
  }
)

xaTest('closing the kit finishes prepared branches as decided, and deletes unsent messages', async (t, database) => {
  const { pool, prepared, entries } = database
  const before = await prepared()
  const kit = await testCoordinator()
  t.teardown(kit.close)
  const plain = pool()
  const seata = await createClient({ ...kit.options, ...COMMON, pool: plain })
  const db = seata.xa(plain)
  await seata.afterCommit('mail', { run() {} }).send(undefined, { delay: DAY_MS })
  kit.loseNext('commit')
  await t.throwsAsync(
    seata.transaction({}, () => db.query(add(1))),
    { code: 'SEATA_OUTCOME_UNKNOWN' }
  )
  kit.crashBeforePhaseTwo('shop')
  await t.throwsAsync(
    seata.transaction({}, () => db.query(add(2))),
    { code: 'SEATA_OUTCOME_UNKNOWN' }
  )
  t.is(await prepared(), before + 2)
  await kit.close()
  t.deepEqual([await prepared(), await entries()], [before, [2]])
  t.deepEqual(await database.sql(`SELECT id FROM seata${database.dialect === 'mysql' ? '_' : '.'}outbox`), [])
})

xaTest("the test of the checkout tutorial passes, and fails without the mail's key", testOfTutorial)
