// XA on real databases. One file runs these tests, so that each database server starts once.
import { longTest } from '../../../support/long-test.ts'
import './setup-cases.ts'
import './local-cases.ts'
import './restart-cases.ts'
import './registration-cases.ts'
import './cost-cases.ts'
import './aside-cases.ts'
import './call-cases.ts'
import './foreign-call-cases.ts'
import './pipeline-cases.ts'
import './connection-cases.ts'
import './wait-cases.ts'
import './recovery-cases.ts'
import './route-cases.ts'
import './queue-cases.ts'
import './read-cases.ts'
import './kit-cases.ts'
import './testing-cases.ts'
import './orm-cases.ts'
import './bank-cases.ts'
import './kill-cases.ts'
import { atTest } from '../at/harness.ts'
import { LOAN_CASES } from '../at/loan-cases.ts'
import { BUSY_HOUR, busyHour } from '../shop/shop-cases.ts'
import { xaTest } from './harness.ts'

for (const [title, run] of Object.entries(LOAN_CASES))
  xaTest(title, async (t, database) => run(t, await database.service({ size: 1 }), database))

atTest(BUSY_HOUR, (t, database) => busyHour(t, database, 'xa'), 'postgres', longTest)
atTest(BUSY_HOUR, (t, database) => busyHour(t, database, 'xa'), 'MySQL', longTest)
