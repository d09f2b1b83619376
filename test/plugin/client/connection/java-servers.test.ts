// What a gateway tells the client about the servers behind it.
import test from 'ava'
import { startApp } from '../../../support/app.ts'
import { eventually } from '../../../support/eventually.ts'
import { declareResource, startClient } from '../../../support/node-client.ts'
import { startJava } from '../../backend/java-server.ts'

for (const [version, may] of [
  ['1.8.0', true],
  ['2.0.0', true],
  ['2.1.0', false],
  ['', false]
] as const)
  test(`a gateway for ${version || 'our nodes'} ${may ? 'may' : 'does not'} roll back oldest first`, async (t) => {
    const gateway = await startApp(t, version ? { upstream: await startJava(t, undefined, version) } : {})
    await eventually(() => gateway.app.seata.health().ok, 'the Java server is reached')
    const client = await startClient(t, gateway.port)
    declareResource(client, 'stock')
    t.true(client.resources.mayRollBackOldestFirst, 'nothing is known before the registration')
    t.false(client.resources.finishXaFirst)
    // A request waits for the registration.
    await client.resources.isLockable({ xid: '', branchType: 0, resourceId: 'stock', lockKeys: 't:1' })
    t.is(client.resources.mayRollBackOldestFirst, may)
    t.is(client.resources.finishXaFirst, version === '')
    t.like(await (await gateway.client()).registerRM('db'), { version: '2.6.0' }, 'other clients see no difference')
  })
