// When memory counts as full, and which transactions may still begin then.
import test from 'ava'
import type { Logger } from '../../tc-core/base/logger.ts'
import { limitOf, Memory, type MemoryReading } from '../../tc-core/telemetry/memory.ts'
import { eventually } from '../support/eventually.ts'
import { collectGarbage } from '../support/garbage.ts'

const MIB = 1024 * 1024
const GIB = 1024 * MIB

/** A process with a heap limit of 1,000 MiB on a machine with enough memory. */
function reading(heapMiB: number, more: Partial<MemoryReading> = {}): MemoryReading {
  return { heap: heapMiB * MIB, heapLimit: 1_000 * MIB, outside: 100 * MIB, available: 16 * GIB, ...more }
}

function watched() {
  const lines: string[] = []
  const line = (_fields: object, text: string) => void lines.push(text)
  const logger: Logger = { debug: line, info: line, warn: line, error: line }
  const memory = new Memory()
  return { memory, lines, look: (heapMiB: number, more = {}) => memory.evaluate(reading(heapMiB, more), logger) }
}

test('begins are refused from 70 % of the heap on, and accepted again below 65 %', (t) => {
  const { memory, lines, look } = watched()
  look(699)
  t.true(memory.admit())
  look(700)
  t.false(memory.admit())
  look(660)
  t.false(memory.admit())
  look(650)
  t.true(memory.admit())
  t.deepEqual(lines, [
    'memory is full: new transactions are refused',
    'memory is available again: new transactions are accepted'
  ])
})

test('the limit is the size of the old space if it was set, and the last flag counts', (t) => {
  const limit = 448 * MIB
  for (const flags of ['', '--max-semi-space-size=16', '--max-old-space-size=0', '--max-old-space-size-percentage=50'])
    t.is(limitOf(limit, flags), limit, flags)
  for (const flags of [
    '--max-old-space-size=256',
    '--max_old_space_size=256 --no-warnings',
    '--max-old-space-size 256',
    '--max-old-space-size=4096 --max-old-space-size=256'
  ])
    t.is(limitOf(limit, flags), 256 * MIB, flags)
})

test('packed data counts as the objects that it may become, not as the bytes that it takes', (t) => {
  const { memory } = watched()
  const first = { packedBytes: { held: 30 * MIB, asObjects: 100 * MIB } }
  const second = { packedBytes: { held: 20 * MIB, asObjects: 60 * MIB } }
  for (const data of [first, second]) memory.countPacked(data)
  t.deepEqual(memory.unpacked(reading(300)), reading(460, { outside: 50 * MIB }))
  first.packedBytes = { held: 0, asObjects: 0 }
  t.deepEqual(memory.unpacked(reading(300)), reading(360, { outside: 80 * MIB }))
})

test('the free memory of the machine or container counts, whatever the heap limit is', (t) => {
  const { memory, look } = watched()
  look(300, { available: GIB, outside: 500 * MIB })
  t.true(memory.admit())
  look(400, { available: GIB, outside: 500 * MIB })
  t.false(memory.admit())
  look(1, { available: GIB, outside: 2 * GIB })
  t.false(memory.admit())
})

test('each transaction that ends makes room for another one, until the next measurement', (t) => {
  const { memory, look } = watched()
  memory.transactionsEnded(10)
  look(800)
  t.false(memory.admit())
  memory.transactionsEnded(2)
  t.deepEqual([memory.admit(), memory.admit(), memory.admit()], [true, true, false])
  memory.transactionsEnded(2)
  look(700)
  t.false(memory.admit())
})

test('metrics report how full memory is and how many begins were refused', (t) => {
  const { memory, look } = watched()
  look(350)
  t.is(memory.saturation, 0.5)
  look(770)
  memory.admit()
  t.deepEqual(memory.mib, [770, 1000])
  t.deepEqual(
    memory.families.map(({ name, samples }) => [name, samples()[0]!.value.toFixed(2)]),
    [
      ['seata_memory_saturation', '1.10'],
      ['seata_memory_refused_total', '1.00']
    ]
  )
})

test('a process is measured after each full garbage collection', async (t) => {
  const { memory } = watched()
  const quiet = () => {}
  memory.watch({ debug: quiet, info: quiet, warn: quiet, error: quiet })
  collectGarbage()
  await eventually(() => memory.saturation > 0)
  t.true(memory.saturation < 0.5)
  t.false(memory.full)
})
