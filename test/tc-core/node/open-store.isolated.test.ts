// A start waits for a store that does not answer until it is given up. Other errors end it at once.
// Two tests move `performance.now`, which the whole worker reads.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import test from 'ava'
import { SeataError } from '../../../tc-core/base/errors.ts'
import { DeferredStorage } from '../../../tc-core/node/deferred-storage.ts'
import { whenStoreAnswers } from '../../../tc-core/node/open-store.ts'
import { SingleNode } from '../../../tc-core/node/single-node.ts'
import { Abandoned } from '../../../tc-core/replication/slot.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { TestClock } from '../../support/clock.ts'
import type { TestContext } from '../../support/context.ts'
import { realNow } from '../../support/eventually.ts'
import { recordingLog } from '../../support/log.ts'

const away = () => new SeataError('SEATA_STORE_OPEN_FAILED', ['etcd:', 'nobody answers'], new Abandoned())

test('opening is retried until the store answers, and this is logged', async (t) => {
  const logger = recordingLog()
  let tries = 0
  const open = async () => {
    if (++tries < 3) throw away()
    return 'open'
  }
  const clock = new TestClock()
  const start = clock.steady()
  t.is(await clock.run(whenStoreAnswers(open, { logger, clock })), 'open')
  t.is(clock.steady() - start, 1_000)
  t.is(logger.lines.filter(({ level, text }) => level === 'warn' && /the store does not answer/.test(text)).length, 2)
})

test('an error that waiting cannot solve is thrown at once', async (t) => {
  let tries = 0
  const open = async () => {
    tries++
    throw new SeataError('SEATA_STORE_OPEN_FAILED', ['sqlite:', 'permission denied'], new Error('EACCES'))
  }
  await t.throwsAsync(whenStoreAnswers(open, { logger: recordingLog() }), { message: /permission denied/ })
  t.is(tries, 1)
})

test('a start that is given up reports why the store was not opened', async (t) => {
  const giveUp = new AbortController()
  const open = async () => {
    setImmediate(() => giveUp.abort())
    throw away()
  }
  const clock = new TestClock()
  const waiting = whenStoreAnswers(open, { logger: recordingLog(), signal: giveUp.signal, clock })
  await t.throwsAsync(waiting, { code: 'SEATA_STORE_OPEN_FAILED', message: /nobody answers/ })
  t.is(clock.timers, 0)
})

/** An engine tries to connect for five seconds. This lets them pass as soon as a connection has failed. */
function skipFurtherAttempts(t: TestContext): void {
  const onSocket = (message: unknown) =>
    (message as { socket: Socket }).socket.once('error', () => (performance.now = () => realNow() + 5_000))
  subscribe('net.client.socket', onSocket)
  t.teardown(() => {
    unsubscribe('net.client.socket', onSocket)
    Reflect.deleteProperty(performance, 'now')
  })
}

for (const engine of ['etcd', 'redis']) {
  test.serial(`${engine} that is not there yet is waited for, until the start is given up`, async (t) => {
    skipFurtherAttempts(t)
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    server.close()
    await once(server, 'close')
    const giveUp = new AbortController()
    const logger = recordingLog()
    const warn = logger.warn.bind(logger)
    const told = {
      ...logger,
      warn: (fields: object, text: string) => {
        warn(fields, text)
        giveUp.abort()
      }
    }
    let tries = 0
    const open = () => {
      tries++
      return openStorage(`${engine}://127.0.0.1:${port}`)
    }
    await t.throwsAsync(whenStoreAnswers(open, { logger: told, signal: giveUp.signal }), {
      code: 'SEATA_STORE_OPEN_FAILED',
      message: /ECONNREFUSED/
    })
    t.is(logger.lines.length, 1)
    t.is(tries, 1)
  })
}

const logger = recordingLog()
/** The two kinds of nodes that open a store at their start. */
const STARTS = {
  'a single node': (kv: string) => {
    const stopping = new AbortController()
    const options = { kv, cluster: 'c', name: 'n', fragments: 1, logger, signal: stopping.signal }
    return { stop: () => stopping.abort(), opened: SingleNode.open(options) }
  },
  'a cluster node': (kv: string) => {
    const storage = new DeferredStorage(kv)
    return { stop: () => storage.close(), opened: storage.open(logger) }
  }
}

for (const engine of ['etcd', 'redis']) {
  for (const [name, start] of Object.entries(STARTS)) {
    test(`${name} that is stopped while ${engine} is silent makes no further attempt to open it`, async (t) => {
      const server = createServer().listen(0, '127.0.0.1')
      await once(server, 'listening')
      t.teardown(() => server.close())
      let connections = 0
      server.on('connection', (socket) => {
        connections++
        socket.on('error', () => {}).resume()
        void stop()
      })
      const { port } = server.address() as AddressInfo
      const { stop, opened } = start(`${engine}://127.0.0.1:${port}`)
      await t.throwsAsync(opened, { code: 'SEATA_STORE_OPEN_FAILED' })
      t.is(connections, 1)
    })
  }
}
