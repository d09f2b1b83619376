// `npm run bench:compose`: the time from `up --wait` of the cluster, on new volumes, to its first commit.
import assert from 'node:assert/strict'
import { availableParallelism, loadavg } from 'node:os'
import { join } from 'node:path'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import type { TestContext } from '../support/context.ts'
import { connect } from '../support/processes.ts'
import { EXAMPLES, Project } from './compose.ts'

const ROUNDS = 5

async function measure(t: TestContext): Promise<number> {
  const project = await Project.open(t, join(EXAMPLES, 'compose.yaml'))
  const start = performance.now()
  await project.up()
  const port = await project.portOf('gateway1')
  const [tm, rm] = [await connect(t, { port }), await connect(t, { port })]
  await tm.registerTM()
  await rm.registerRM('db')
  const { xid } = await tm.begin()
  assert.equal((await rm.register(xid, 'db', BranchType.AT, 'stock:1')).resultCode, 1)
  assert.equal((await tm.commit(xid)).globalStatus, GlobalStatus.Committed)
  return (performance.now() - start) / 1_000
}

const times: number[] = []
for (let round = 1; round <= ROUNDS; round++) {
  const undos: (() => unknown)[] = []
  try {
    times.push(await measure({ teardown: (undo) => undos.unshift(undo) }))
    console.log(`round ${round}: ${times.at(-1)!.toFixed(1)} s, load average ${loadavg()[0]!.toFixed(1)}`)
  } finally {
    for (const undo of undos) await undo()
  }
}
const median = times.sort((a, b) => a - b)[Math.floor(ROUNDS / 2)]!
console.log(`from up to the first commit: median ${median.toFixed(1)} s on ${availableParallelism()} cores`)
