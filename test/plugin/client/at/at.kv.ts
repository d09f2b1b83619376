// Automatic rollback on real databases. One file runs all these tests, so that each database server starts once.
import './common-cases.ts'
import './postgres-cases.ts'
import './postgres-random-cases.ts'
import './mysql-cases.ts'
import './mysql-driver-cases.ts'
import './insert-id-cases.ts'
import './mysql-random-cases.ts'
import './proof-cases.ts'
import './outside-cases.ts'
import './schema-cases.ts'
import './concurrency-cases.ts'
import './writers-cases.ts'
import './plain-cases.ts'
import './version-cases.ts'
import './identity-cases.ts'
import './pooler-cases.ts'
import './connection-cases.ts'
import './migrate-cases.ts'
import './repair-cases.ts'
import './split-locks-cases.ts'
import './crashes/cases.ts'
import './refused-commit-cases.ts'
import { BUSY_HOUR, busyHour } from '../shop/shop-cases.ts'
import { fullAtTest, longAtTest } from './harness.ts'
import { AT_LOAN_CASES, LOAN_CASES } from './loan-cases.ts'

for (const [title, run] of Object.entries({ ...LOAN_CASES, ...AT_LOAN_CASES }))
  fullAtTest(title, async (t, database) => {
    await database.migrate('CREATE TABLE entry (id INT PRIMARY KEY)')
    await run(t, await database.service({ size: 1 }), database)
  })

longAtTest(BUSY_HOUR, (t, database) => busyHour(t, database, 'at'))
