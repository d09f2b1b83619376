// The wall clock of a process with several fragments jumps forward.
import { performance } from 'node:perf_hooks'
import test from 'ava'
import Fastify from 'fastify'
import seata from '../../../plugin/index.ts'
import { unixNow } from '../../../tc-core/base/runtime.ts'

const HOUR_MS = 3_600_000

test('a process logs each jump forward once, and does not take a long pause for one', async (t) => {
  const jumps: number[] = []
  const write = (line: string) => void (line.includes('clock jumped') && jumps.push(JSON.parse(line).ms))
  const app = Fastify({ logger: { stream: { write } }, pluginTimeout: 0 })
  t.teardown(() => app.close())
  await app.register(seata, { port: 0, kv: 'memory:', fragments: 4 })
  const [wall, steady] = [Date.now, performance.now.bind(performance)]
  const ahead = { wall: 0, steady: 0 }
  Date.now = () => wall() + ahead.wall
  performance.now = () => steady() + ahead.steady
  const pass = (ms: number, jump = 0) => {
    ahead.steady += ms
    ahead.wall += ms + jump
    unixNow()
    return jumps.splice(0).map((size) => Math.round(size / HOUR_MS))
  }
  t.deepEqual(pass(HOUR_MS), [])
  t.deepEqual(pass(1_000, HOUR_MS), [1])
  t.deepEqual(pass(1_000), [])
  t.deepEqual(pass(1_000, 2 * HOUR_MS), [2])
})
