// Automatic rollback on real databases. One file runs all these tests, so that each database server starts once.
import './common-cases.ts'
import './postgres-cases.ts'
import './postgres-random-cases.ts'
import './mysql-cases.ts'
import './mysql-driver-cases.ts'
import './mysql-random-cases.ts'
import './proof-cases.ts'
import './outside-cases.ts'
import './schema-cases.ts'
import './concurrency-cases.ts'
import './writers-cases.ts'
import './connection-cases.ts'
import './migrate-cases.ts'
import './repair-cases.ts'
import './split-locks-cases.ts'
import './crashes/cases.ts'
import './refused-commit-cases.ts'
import { BUSY_HOUR, busyHour } from '../shop/shop-cases.ts'
import { atTest, longAtTest } from './harness.ts'

atTest(BUSY_HOUR, (t, database) => busyHour(t, database, 'at'), 'postgres')
longAtTest(BUSY_HOUR, (t, database) => busyHour(t, database, 'at'), 'mysql')
