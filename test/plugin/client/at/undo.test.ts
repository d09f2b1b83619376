// Which later writes stop an undo. The restorers notice some of them again, so tests on databases do not show a mistake here.
import test from 'ava'
import type { Row } from '../../../../plugin/client/at/common/changes.ts'
import type { Restorer, Table } from '../../../../plugin/client/at/common/engine.ts'
import { undo } from '../../../../plugin/client/at/undo.ts'

const TABLE: Table = {
  name: 'stock',
  lockName: 'stock',
  columns: [{ name: 'id' }, { name: 'amount' }],
  key: ['id'],
  hasJavaKey: true,
  problem: null
}
const row = (id: number, amount: number): Row => ({ id: String(id), amount: String(amount) })

const DIRTY: Record<string, { ours: [before: Row | null, after: Row][]; now: Row[] }> = {
  'has deleted an updated row': { ours: [[row(1, 10), row(1, 9)]], now: [] },
  'has changed an inserted row': { ours: [[null, row(1, 10)]], now: [row(1, 50)] }
}

for (const [what, { ours, now }] of Object.entries(DIRTY))
  test(`nothing is restored if somebody ${what}`, async (t) => {
    await t.throwsAsync(undoOn(now, ours), { code: 'SEATA_CANNOT_UNDO', message: /written outside/ })
  })

test('a later value of a shared column is not merged into a row whose key has changed', async (t) => {
  await t.notThrowsAsync(undoOn([row(1, 50)], [[row(1, 10), row(1, 9)]], ['amount']))
  await t.throwsAsync(undoOn([row(2, 50)], [[row(1, 10), row(2, 10)]], ['amount']), { code: 'SEATA_CANNOT_UNDO' })
})

function undoOn(now: Row[], ours: [Row | null, Row][], sharedColumns: string[] = []): Promise<unknown> {
  const restorer: Restorer = {
    describe: async () => TABLE,
    lock: async () => now,
    triggerColumns: async () => [],
    restore: async () => {}
  }
  const changes = ours.map(([before, after]) => ({ table: TABLE.name, statement: 0, before, after }))
  return undo(restorer, changes, {
    sharedColumns,
    versionColumns: [],
    hasStatedVersions: true,
    constraints: { uniques: [], foreignKeys: [] },
    passOn: async () => true
  })
}
