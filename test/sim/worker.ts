// A worker process of the simulator. It runs jobs and returns their outcomes.

import { flushCompileCache } from 'node:module'
import { collectRarely } from '../support/rare-collections.ts'
import type { Job } from './pool.ts'
import { simulate } from './world.ts'

collectRarely()

// A process that is killed would not write it.
flushCompileCache()

process.on('message', async (job: Job) => {
  process.send!(await simulate(job))
})
