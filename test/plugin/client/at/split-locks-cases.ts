// The coordinator recognizes a database in what the real client sends, and the manual's statement tells a copy from its original.
import { readFileSync } from 'node:fs'
import type { Problem } from '../../../../plugin/problems/list.ts'
import { eventually } from '../../../support/eventually.ts'
import { atTest } from './harness.ts'

const MANUAL = readFileSync(new URL('../../../../docs/guides/operate/on-call.md', import.meta.url), 'utf8')

atTest('two resource ids of one database are a problem, until one has another database id', async (t, db) => {
  await db.migrate('CREATE TABLE stock (id int PRIMARY KEY)')
  const write = async (resourceId: string, id: number) => {
    // A client of 1.0.0 neither records its resource id nor checks it.
    await db.sql('DELETE FROM undo_log WHERE branch_id = -1')
    const { commit, pool } = await db.service({ resourceId })
    await commit(() => pool.query(`INSERT INTO stock VALUES (${id})`))
  }
  const problem = async () =>
    (await db.app.inject('/api/v1/problems'))
      .json<{ items: Problem[] }>()
      .items.find(({ code }) => code === 'split-locks')
  await write('direct', 1)
  await write('pooled', 2)
  await eventually(async () => (await problem()) !== undefined, 'the problem')
  t.regex((await problem())!.detail, /^direct .*, pooled /)
  await db.sql((db.dialect === 'postgres' ? /UPDATE seata\.[^`]+/ : /UPDATE seata_[^`]+/).exec(MANUAL)![0])
  await write('pooled', 3)
  await eventually(async () => (await problem()) === undefined, 'its end')
})
