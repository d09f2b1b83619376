// Tests the simulated disk of the crash tests, because its mistakes would look like those of a store.
import test from 'ava'
import { random } from '../../core/random.ts'
import { Disk } from './disk.ts'

test('a flush that began earlier but ends later does not restore older data', (t) => {
  for (let seed = 0; seed < 20; seed++) {
    const disk = new Disk(random(seed))
    disk.write('/f-wal', 0, Buffer.from('old'))
    disk.beginFlush(1, '/f-wal')
    disk.write('/f-wal', 0, Buffer.from('newer'))
    disk.beginFlush(2, '/f-wal')
    disk.endFlush(2, '/f-wal', true)
    disk.endFlush(1, '/f-wal', true)
    disk.endFlush(1, '', true)
    t.is(String(disk.cut().get('/f-wal')), 'newer')
  }
})
