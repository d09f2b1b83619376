// Files that are read again: what is still being written is not used.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { WatchedFiles } from '../../../plugin/system/watched-files.ts'
import { TestClock } from '../../support/clock.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { recordingLog } from '../../support/log.ts'

function watch(t: ExecutionContext) {
  const clock = new TestClock()
  const folder = temporaryDirectory(t)
  const [path, named] = [join(folder, 'access.yml'), join(folder, 'secret')]
  writeFileSync(path, 'users, clients')
  writeFileSync(named, 'secret')
  const file = new WatchedFiles([path], ([bytes]) => String(bytes), recordingLog(), clock)
  file.alsoWatch([named])
  const used: string[] = []
  file.onChange((content) => {
    file.alsoWatch([named])
    used.push(content)
  })
  return { file, path, named, used, clock }
}

test('the first half of a file is not used, although it has no mistake', (t) => {
  const { path, used, clock } = watch(t)
  writeFileSync(path, 'more users')
  clock.pass(2_000)
  writeFileSync(path, 'more users, clients')
  clock.pass(5_000)
  t.deepEqual(used, ['more users, clients'])
})

test('a secret that is written again as it was changes nothing', (t) => {
  const { named, used, clock } = watch(t)
  writeFileSync(named, 'sec')
  clock.pass(2_000)
  writeFileSync(named, 'secret')
  clock.pass(5_000)
  t.deepEqual(used, [])
})

test('nothing changes after the end', (t) => {
  const { file, path, used, clock } = watch(t)
  writeFileSync(path, 'more users, clients')
  clock.pass(2_000)
  file.close()
  clock.pass(5_000)
  t.deepEqual(used, [])
})
