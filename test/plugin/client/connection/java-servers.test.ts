// What a gateway tells the client about the servers behind it.
import test from 'ava'
import { startApp } from '../../../support/app.ts'
import { declareResource, startClient } from '../../../support/node-client.ts'
import { startJava } from '../../backend/java-server.ts'

for (const hasJava of [true, false])
  test(`a gateway ${hasJava ? 'with Java servers may' : 'without Java servers cannot'} hide Seata 2.0.0`, async (t) => {
    const gateway = await startApp(t, hasJava ? { upstream: await startJava(t) } : {})
    const client = await startClient(t, gateway.port)
    declareResource(client, 'stock')
    // A request waits for the registration.
    await client.resources.isLockable({ xid: '', branchType: 0, resourceId: 'stock', lockKeys: 't:1' })
    t.is(client.resources.mayRollBackOldestFirst, hasJava)
    t.like(await (await gateway.client()).registerRM('db'), { version: '2.6.0' }, 'other clients see no difference')
  })
