// The size of the young generation in a real process.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import test from 'ava'

/**
 * Creates garbage, some of which lives for a while, in short turns like a server, until 60 collections have happened. Prints the largest size (MB).
 */
const CHURN = `
import { PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics } from 'node:v8'
import { keepYoungSmall } from '${new URL('../../../plugin/system/heap.ts', import.meta.url)}'
if (process.argv[1] === 'small') keepYoungSmall()
let collections = 0
new PerformanceObserver((list) => void (collections += list.getEntries().length)).observe({ entryTypes: ['gc'] })
const alive = []
let largest = 0
while (collections < 60) {
  for (let n = 0; n < 10; n++) {
    const made = Array.from({ length: 200 }, (_, i) => ({ i, list: [i] }))
    alive.push(made.slice(0, 80))
    if (alive.length > 2000) alive.shift()
  }
  await new Promise((then) => setImmediate(then))
  const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')
  largest = Math.max(largest, young.space_used_size + young.space_available_size)
}
console.log(Math.round(largest / 1048576))
`

test('the young generation of a node does not grow beyond 8 MB, where V8 would have let it', async (t) => {
  const churn = async (how: string) => {
    const program = ['--no-warnings', '--input-type=module', '--eval', CHURN, how]
    return Number((await promisify(execFile)(process.execPath, program)).stdout)
  }
  const [left, small] = await Promise.all([churn('left'), churn('small')])
  t.true(left > 8, `${left} MB by itself`)
  t.is(small, 8)
})
