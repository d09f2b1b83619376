// Automatic rollback on real databases. One file runs all these tests, so that each database server starts once.
import './common-cases.ts'
import './postgres-cases.ts'
import './postgres-random-cases.ts'
import './mysql-cases.ts'
import './mysql-driver-cases.ts'
import './mysql-random-cases.ts'
import './repair-cases.ts'
import './crashes/cases.ts'
