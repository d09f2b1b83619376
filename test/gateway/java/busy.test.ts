// An application with many requests at the same time: its further connections to a Java server only help, and change nothing else.
import test from 'ava'
import type { Message } from './peer.ts'
import { type Client, World } from './world.ts'

const BEGIN = { type: 1, timeout: 60_000, transactionName: 'tx' }

/** A client whose application has four connections to the server, over which nothing is under way. */
async function setUp() {
  const world = new World()
  const java = world.java()
  const gateway = await world.gateway(`java:file://${java.address}`)
  const client = await world.client({ gateway, resources: ['tcc'] })
  await client.begin()
  const answers: (() => void)[] = []
  java.on.set(1, (message, id, from) => void answers.push(() => from.answer(id, java.resultOf(message, from))))
  const begun: Promise<Message>[] = []
  for (let i = 0; i < 50; i++) {
    begun.push(client.request(BEGIN))
    await world.advance(100)
  }
  java.on.clear()
  for (const answer of answers) answer()
  await world.settle(Promise.all(begun))
  return { world, java, gateway, client }
}

function begin(client: Client, times: number): Promise<Message>[] {
  return Array.from({ length: times }, () => client.request(BEGIN))
}

test('a short burst opens one more connection, not all', async (t) => {
  const world = new World()
  const java = world.java()
  const client = await world.client({ gateway: await world.gateway(`java:file://${java.address}`) })
  await client.begin()
  await world.settle(Promise.all(begin(client, 30)))
  await world.advance(5_000)
  t.is(java.of('shop').length, 2)
})

test('after a lost connection, the server knows the resources again before it gets a request: it may need the RM at once', async (t) => {
  const { world, java, client } = await setUp()
  t.is(java.of('shop').length, 4)
  const xid = await client.begin()
  java.on.set(103, (message, id, from) => {
    java.machine.timer(message.resourceIds === '' ? 0 : 300, () => java.register(message, id, from))
  })
  let known: unknown
  java.on.set(7, (message, id, from) => {
    known = java.of('shop').some(({ resources }) => resources.includes('tcc'))
    from.answer(id, java.resultOf(message, from))
  })
  java.of('shop')[0]!.stream.destroy()
  await world.advance(10)
  t.is((await client.commit(xid)).globalStatus, 9)
  t.true(known)
})

test('a server that refuses a busy application after a restart is not asked more often, and the log says it once', async (t) => {
  const { world, java } = await setUp()
  java.machine.kill()
  await world.advance(1_000)
  const again = world.java(java.host)
  again.refuses = (applicationId) => (applicationId === 'shop' ? 'who are you?' : undefined)
  await world.advance(20_000)
  t.true(again.opened <= 25, `${again.opened} attempts in 20 s`)
  t.is(world.log.lines.filter(({ fields }) => /who are you/.test(fields?.reason)).length, 1)
})

test('requests over a further connection that is lost are repeated', async (t) => {
  const { world, java, client } = await setUp()
  java.on.set(1, () => {})
  const begun = begin(client, 8)
  await world.advance(100)
  java.on.clear()
  for (const { stream } of java.of('shop')) stream.destroy()
  const answers = await world.settle(Promise.all(begun))
  t.is(new Set(answers.map(({ xid }) => xid)).size, 8)
  t.true(world.time.now < 20_000)
})

test('requests that were answered, or have timed out, no longer make a connection busy', async (t) => {
  const world = new World()
  const java = world.java()
  const client = await world.client({ gateway: await world.gateway(`java:file://${java.address}`) })
  for (let i = 0; i < 10; i++) await client.begin()
  java.on.set(15, () => {})
  const xid = await client.begin()
  for (let i = 0; i < 5; i++) client.request({ type: 15, xid, extraData: '' }).catch(() => {})
  for (let i = 0; i < 14; i++) {
    await world.advance(5_000)
    await client.begin()
  }
  await world.settle(Promise.all(begin(client, 6)))
  await world.advance(100)
  t.is(java.of('shop').length, 1)
})

const batchOf = (messages: Message[]): Message => ({ type: 59, messages, msgIds: messages.map((_, i) => 1_000 + i) })

test('the requests of a batch share one connection, and the next batch takes a free one', async (t) => {
  const { world, java, client } = await setUp()
  const sent = new Map<unknown, number>()
  java.on.set(1, (_message, _id, from) => void sent.set(from, (sent.get(from) ?? 0) + 1))
  for (const size of [12, 7]) {
    void client.request(batchOf(Array(size).fill(BEGIN)))
    await world.advance(100)
  }
  t.deepEqual([...sent.values()], [12, 7])
})

test('begins stop following the branches into a connection that answers nothing', async (t) => {
  const { world, java, client } = await setUp()
  const branch = { type: 11, xid: await client.begin(), branchType: 1, resourceId: 'tcc' }
  let stuckBegins = 0
  java.of('shop')[0]!.onRequest = ({ type }) => void (stuckBegins += Number(type === 1))
  for (let i = 0; i < 100; i++) {
    void client.request(batchOf([branch, BEGIN]))
    await world.advance(10)
  }
  t.is(stuckBegins, 16)
})

test('if the server dies in the middle of a batch, only its unanswered begins are repeated, and no branch', async (t) => {
  const { world, java, client } = await setUp()
  const branch = { type: 11, xid: await client.begin(), branchType: 1, resourceId: 'tcc' }
  let answers = 2
  for (const type of [1, 11])
    java.on.set(type, (message, id, from) => void (answers-- > 0 && from.answer(id, java.resultOf(message, from))))
  const result = client.request(batchOf([branch, BEGIN, branch, BEGIN]))
  await world.advance(100)
  java.machine.kill()
  const again = world.java(java.host)
  const { messages } = await world.settle(result)
  t.deepEqual(
    messages.map(({ resultCode }: Message) => resultCode),
    [1, 1, 0, 1]
  )
  t.deepEqual([again.count(1), again.count(11)], [1, 0])
})
