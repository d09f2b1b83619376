// Apart from servers.ts, which the benchmark loads without ava.
import { skipUnless } from '../../support/skip.ts'
import { QUARKDB } from './servers.ts'

/** Declares a test that needs the real QuarkDB. */
export const withQuarkDb = skipUnless(QUARKDB, 'needs QUARKDB=FOLDER')
