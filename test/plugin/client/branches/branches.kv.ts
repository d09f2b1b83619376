// TCC actions, saga steps and their fence on real databases. One file runs all these tests, so that each database server starts once.
import './fence-cases.ts'
import './action-cases.ts'
import '../routes/context-cases.ts'
import './lost-write-cases.ts'
import './backlog-cases.ts'
import './page-cases.ts'
import './checkout-cases.ts'
import './stated-cases.ts'
