// A leader recognizes an old Java client at another gateway, and takes no other client for it.
import test from 'ava'
import { OwnRollbacks } from '../../../../tc-core/core/step/own-rollbacks.ts'
import { parseVersion } from '../../../../tc-core/wire/messages/version.ts'

const client = (clientId: string, version = '1.4.2') => ({
  clientId,
  applicationId: clientId.split(':')[0]!,
  transactionServiceGroup: 'g',
  version: parseVersion(version)
})

test('only the port may differ, and only the latest rollbacks of old clients are kept', (t) => {
  const rollbacks = new OwnRollbacks()
  const [old, current] = [client('shop:10.0.0.1:1'), client('shop:10.0.0.1:1', '1.7.0')]
  rollbacks.add('a', old)
  rollbacks.add('b', current)
  t.true(rollbacks.has('a', client('shop:10.0.0.1:2')))
  for (const other of [client('shop:10.0.0.2:1'), client('stock:10.0.0.1:1')]) t.false(rollbacks.has('a', other))
  t.false(rollbacks.has('b', current))
  for (let i = 0; i < 4_000; i++) rollbacks.add(`${i}`, old)
  t.deepEqual([rollbacks.has('a', old), rollbacks.has('3999', old)], [false, true])
})
