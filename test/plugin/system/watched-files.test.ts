// Files that are read again: what is still being written is not used.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { mock } from 'node:test'
import test, { type ExecutionContext } from 'ava'
import { WatchedFiles } from '../../../plugin/system/watched-files.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { recordingLog } from '../../support/log.ts'

function watch(t: ExecutionContext) {
  mock.timers.enable({ apis: ['setInterval', 'setTimeout'] })
  t.teardown(() => mock.timers.reset())
  const folder = temporaryDirectory(t)
  const [path, named] = [join(folder, 'access.yml'), join(folder, 'secret')]
  writeFileSync(path, 'users, clients')
  writeFileSync(named, 'secret')
  const file = new WatchedFiles([path], ([bytes]) => String(bytes), recordingLog())
  file.alsoWatch([named])
  const used: string[] = []
  file.onChange((content) => {
    file.alsoWatch([named])
    used.push(content)
  })
  return { file, path, named, used }
}

test.serial('the first half of a file is not used, although it has no mistake', (t) => {
  const { path, used } = watch(t)
  writeFileSync(path, 'more users')
  mock.timers.tick(2_000)
  writeFileSync(path, 'more users, clients')
  for (let i = 0; i < 10; i++) mock.timers.tick(500)
  t.deepEqual(used, ['more users, clients'])
})

test.serial('a secret that is written again as it was changes nothing', (t) => {
  const { named, used } = watch(t)
  writeFileSync(named, 'sec')
  mock.timers.tick(2_000)
  writeFileSync(named, 'secret')
  for (let i = 0; i < 10; i++) mock.timers.tick(500)
  t.deepEqual(used, [])
})

test.serial('nothing changes after the end', (t) => {
  const { file, path, used } = watch(t)
  writeFileSync(path, 'more users, clients')
  mock.timers.tick(2_000)
  file.close()
  for (let i = 0; i < 10; i++) mock.timers.tick(500)
  t.deepEqual(used, [])
})
