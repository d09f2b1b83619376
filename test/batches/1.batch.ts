// A share of the *.test.ts files, which npm test runs in one worker.
import { declareBatch } from '../support/batch.ts'

await declareBatch(1)
