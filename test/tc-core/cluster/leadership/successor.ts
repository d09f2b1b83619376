// For every engine: a second coordinator takes the lead and ends, and the first one serves again.
import type { ExecutionContext } from 'ava'
import { SingleNode } from '../../../../tc-core/node/single-node.ts'
import { eventually } from '../../../support/eventually.ts'
import { recordingLog } from '../../../support/log.ts'

export async function leadComesBack(t: ExecutionContext, kv: string): Promise<void> {
  const open = (name: string) => SingleNode.open({ kv, cluster: 'two', name, fragments: 2, logger: recordingLog() })
  const first = await open('local')
  t.teardown(() => first.stop(0))
  await first.start()
  t.true(first.health.ok)
  const second = await open('local')
  await second.start()
  t.true(second.health.ok)
  const isDeposed = () => first.health.fragments.every(({ trouble }) => /another process/.test(trouble ?? ''))
  await eventually(isDeposed, 'the first one noticing it')
  t.true(second.health.ok)
  await second.stop(0)
  await eventually(() => first.health.ok, 'the first one serving again')
}
