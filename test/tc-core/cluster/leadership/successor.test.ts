// The lead returns from a process that has ended, on the engines that need no server.
import { temporaryDirectory } from '../../../support/directory.ts'
import { firstOrAll } from '../../../support/runs.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { leadComesBack } from './successor.ts'

for (const engine of firstOrAll(['sqlite', 'lmdb'])) {
  slowTest(`${engine}: a coordinator serves again when the one that took the lead is gone`, (t) =>
    leadComesBack(t, `${engine}:${temporaryDirectory(t)}`)
  )
}
