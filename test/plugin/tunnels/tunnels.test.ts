// Tunnels through the Seata port: who gets a connection, and which of a peer's addresses is used.
import { EventEmitter, once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import test, { type ExecutionContext } from 'ava'
import { Directory } from '../../../plugin/tunnels/directory.ts'
import { Entrance, MAX_TUNNELS, MAX_UNDECIDED } from '../../../plugin/tunnels/entrance.ts'
import { TARGETS, type Target, TUNNEL } from '../../../plugin/tunnels/protocol.ts'
import { Route } from '../../../plugin/tunnels/route.ts'
import { ownAddresses, parseAddress } from '../../../tc-core/base/address.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'

async function listen(t: ExecutionContext, accept: (socket: Socket) => void): Promise<string> {
  const sockets: Socket[] = []
  const server = createServer((socket) => sockets.push(socket.on('error', () => {})) && accept(socket))
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

const echo = (who: string) => (socket: Socket) => void socket.on('data', (text) => socket.end(`${who}: ${text}`))

async function peer(t: ExecutionContext) {
  const entrance = new Entrance()
  for (const target of TARGETS) entrance.targets.set(target, echo(target))
  const address = await listen(t, (socket) => entrance.offer(socket, echo('client')))
  return { entrance, address, token: entrance.token.toString('hex') }
}

async function greet(socket: Socket): Promise<string> {
  socket.write('hello')
  return String(await once(socket, 'data'))
}

function through(route: Route, target: Target, direct?: string): Promise<string> {
  return new Promise((resolve, reject) =>
    route.open(target, (...[error, socket]) => (error ? reject(error) : resolve(greet(socket))), direct)
  )
}

test('one port serves clients, links and HTTP, at the first address that leads to the right process', async (t) => {
  const [right, other, silent] = [await peer(t), await peer(t), await listen(t, () => {})]
  const route = new Route({ token: right.token, addresses: [silent, other.address, right.address] })
  for (const target of TARGETS) t.is(await through(route, target), `${target}: hello`)
  t.is(route.address, right.address)
  t.is(await greet(connect(parseAddress(right.address)!)), 'client: hello')
  right.entrance.targets.clear()
  await t.throwsAsync(through(route, 'link'), { code: 'ECONNREFUSED' }, 'the silent address hides the end of the node')
})

test("the node's own port is used if its Seata port cannot be reached", async (t) => {
  const route = new Route({ token: '00', addresses: [await listen(t, () => {})] })
  t.is(await through(route, 'link', await listen(t, echo('direct'))), 'direct: hello')
})

test('a failure names each address, and proves no end unless all refuse', async (t) => {
  const [gone, other, closing] = [await peer(t), await peer(t), await listen(t, (socket) => socket.resume().end())]
  const route = new Route({ token: gone.token, addresses: [other.address, closing] })
  const { code, message } = await t.throwsAsync<NodeJS.ErrnoException>(through(route, 'link'))
  t.is(code, undefined)
  t.true(message.includes(`${other.address} (another process answers there)`) && message.includes(closing), message)
})

test('silent connections beyond a limit count as clients, whose limits then apply', (t) => {
  const entrance = new Entrance()
  const sockets = Array.from({ length: MAX_UNDECIDED + 2 }, () => new PassThrough() as unknown as Socket)
  const clients: number[] = []
  for (const [n, socket] of sockets.entries()) entrance.offer(socket, () => clients.push(n))
  entrance.close()
  t.deepEqual([clients, sockets.filter(({ destroyed }) => destroyed).length], [[0, 1], MAX_UNDECIDED])
})

test('the contact of a peer that was removed is deleted, and is back when that peer joins again', async (t) => {
  const storage = await openStorage('memory:')
  t.teardown(() => storage.close())
  let [peers, version] = [['a', 'b', 'old'], 1]
  const contact = { token: '00', addresses: ['host:8091'] }
  const of = (name: string) =>
    new Directory({ lane: storage.lane(name), cluster: 'c', name, contact, peers: () => peers, version: () => version })
  const [a, b] = [of('a'), of('b')]
  await b.maintain()
  t.truthy(await a.find('b'))
  t.is(await a.find('old'), null)
  peers = ['a']
  await a.maintain()
  peers = ['a', 'b']
  t.is(await of('c').find('b'), null)
  version++
  await b.maintain()
  t.truthy(await a.find('b'))
})

test('bridges of containers come last among the own addresses', (t) => {
  const interfaces = () => ({ docker0: [{ address: '172.17.0.1' }], eth0: [{ address: '10.0.0.1' }] }) as never
  t.deepEqual(ownAddresses('0.0.0.0', interfaces), ['10.0.0.1', '172.17.0.1'])
})

test('limit: open tunnels, each of which gives its place back', (t) => {
  const entrance = new Entrance()
  const accepted: Socket[] = []
  entrance.targets.set(TARGETS[0], (socket) => accepted.push(socket))
  for (let round = 0; round < 2; round++) {
    for (let n = 0; n < MAX_TUNNELS + 2; n++) {
      const socket = new EventEmitter() as Socket
      Object.assign(socket, { write() {}, pause() {}, resume() {}, destroy: () => socket.emit('close') })
      entrance.offer(socket, () => t.fail())
      socket.emit('data', Buffer.concat([Buffer.of(TUNNEL, 0), entrance.token]))
      socket.emit('data', Buffer.of(0))
    }
    t.is(accepted.length, MAX_TUNNELS)
    for (const socket of accepted.splice(0)) socket.destroy()
  }
})
