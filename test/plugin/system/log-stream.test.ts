// A log whose reader stalls.
import { Writable } from 'node:stream'
import test from 'ava'
import { logTo, MAX_WAITING_BYTES } from '../../../plugin/system/log-stream.ts'

test('a stalled reader of the log costs a limited amount of memory, and is told how many lines are lost', (t) => {
  const read: string[] = []
  let goOn = () => {}
  let stalls = true
  const stream = new Writable({
    write(chunk, _, done) {
      read.push(String(chunk))
      if (stalls) goOn = done
      else done()
    }
  })
  const log = logTo(stream)
  const line = `${'x'.repeat(1023)}\n`
  const lines = (2 * MAX_WAITING_BYTES) / line.length
  for (let n = 0; n < lines; n++) log.write(line)
  t.true(stream.writableLength <= MAX_WAITING_BYTES + line.length, `${stream.writableLength} bytes wait`)
  stalls = false
  goOn()
  t.is(stream.writableLength, 0)
  const kept = read.length
  log.write('the next\n')
  t.like(JSON.parse(read[kept]!), { level: 40, lost: lines - kept })
  t.is(read[kept + 1], 'the next\n')
  t.is(read.length, kept + 2)
})
