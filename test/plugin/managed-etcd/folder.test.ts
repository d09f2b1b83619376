// Who may use the folder of a managed etcd.
import { readdirSync } from 'node:fs'
import { Folder } from '../../../plugin/managed-etcd/folder.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { linuxTest } from '../../support/linux-test.ts'

linuxTest('a node in a new container does not take one of its own threads for the earlier node', async (t) => {
  const earlier = await Folder.open(temporaryDirectory(t))
  const threads = readdirSync('/proc/self/task').map(Number)
  earlier.note({ node: { ...earlier.notes.node!, pid: threads.find((id) => id !== process.pid)! } })
  t.is((await Folder.open(earlier.path)).notes.node!.pid, process.pid)
})
