// Clients may use the names of properties that every object inherits, like `__proto__`. A gateway and its nodes treat them like all others.
import { BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { TestCluster } from '../cluster.ts'

/** The properties that every object, function and array has. One more would affect the whole process. */
const inherited = () =>
  [Object, Function, Array].flatMap((type) => [type, type.prototype].map((of) => Object.getOwnPropertyNames(of)))

slowTest('every name that clients send may be the name of an inherited property', async (t) => {
  const before = inherited()
  const cluster = new TestCluster(t)
  for (const name of ['n1', 'n2']) await cluster.node(name)
  await cluster.settled()
  const { client: connect } = await cluster.gateway()
  for (const name of Object.getOwnPropertyNames(Object.prototype)) {
    const client = await connect({ applicationId: name, group: name, version: name })
    await client.registerRM(name)
    t.is((await client.status(name)).globalStatus, GlobalStatus.Finished, name)
    const ends = [
      ['commit', GlobalStatus.Committed],
      ['rollback', GlobalStatus.Rollbacked]
    ] as const
    for (const [end, status] of ends) {
      const { xid } = await client.begin(name)
      t.is((await client.register(xid, name, BranchType.AT, `${name}:${name}`, name)).resultCode, 1, name)
      t.is((await client.register(xid, name, BranchType.TCC, '', `{"${name}":{"before":1}}`)).resultCode, 1, name)
      t.is((await client[end](xid)).globalStatus, status, name)
    }
  }
  t.deepEqual(inherited(), before)
})
