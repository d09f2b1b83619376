// What is shown of the clients that are connected to a gateway.
import test from 'ava'
import type { ClientSession } from '../../../gateway/clients/client-session.ts'
import { clientsOf } from '../../../gateway/operations/clients.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { ResourceList, splitResourceIds } from '../../../tc-core/wire/resource-list.ts'

async function resourcesOf(...registered: string[]): Promise<readonly string[]> {
  const resources = new ResourceList()
  for (const list of registered) resources.add(splitResourceIds(list))
  const client = { applicationId: 'shop', transactionServiceGroup: 'g', version: 2_000_000 }
  const session = {
    client,
    resources,
    calls: new Set(),
    transport: { name: 'tcp' },
    connectedAt: 0
  } as unknown as ClientSession
  const [view] = await clientsOf([session], 'g1', systemRuntime)
  return view!.resources
}

test('resources that were registered together are shown one by one', async (t) => {
  const hosts = 'jdbc:mysql:loadbalance://h1:3306,h2:3306,h3/shop'
  const server = 'jdbc:sqlserver://h:1433;databaseName=shop'
  t.deepEqual(await resourcesOf(`jdbc:mysql://h/a,${hosts},payAction,${server},stockAction`), [
    'jdbc:mysql://h/a',
    hosts,
    'payAction',
    server,
    'stockAction'
  ])
  t.deepEqual(await resourcesOf('jdbc:mysql://h1,jdbc:mysql://h2'), ['jdbc:mysql://h1', 'jdbc:mysql://h2'])
  t.deepEqual(await resourcesOf('u:secret@tcp(h:1)/a,jdbc:mysql://h/b'), ['u:***@tcp(h:1)/a', 'jdbc:mysql://h/b'])
})

test('thousands of clients do not hold up others', async (t) => {
  const client = { applicationId: 'shop', transactionServiceGroup: 'g', version: 0 }
  const session = {
    client,
    resources: new ResourceList(),
    calls: new Set(),
    transport: { name: 'tcp' },
    connectedAt: 0
  } as unknown as ClientSession
  let pauses = 0
  const defer = (then: () => void) => {
    pauses++
    then()
  }
  const views = await clientsOf(Array(10_000).fill(session), 'g1', { ...systemRuntime, defer })
  t.deepEqual([views.length, pauses], [10_000, 20])
})
