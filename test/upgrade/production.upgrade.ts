// Two peers are set up by the guide to production of the last release, as that release prints it. They are upgraded one
// at a time under load, and go back. The changelog has no step for such peers, so their files stay as they are.
import { readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import test from 'ava'
import type * as entry from '../../plugin/client/index.ts'
import { Guide } from '../docs/guide.ts'
import { blocksOf, commandsOf, ROOT } from '../docs/markdown.ts'
import { isElsewhere } from '../docs/snippets.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { silentLog } from '../support/log.ts'
import { freePort } from '../support/ports.ts'
import { SqlServer } from '../support/sql-server.ts'
import { checkout, LAST, moduleOf } from './released.ts'

const ORDERS_PER_STEP = 30
const SECRET = 's'.repeat(64)

/** Places orders until `stop`, and declines every third one. */
function placeOrders(client: Awaited<ReturnType<typeof entry.createClient>>) {
  const [told, carriedOut] = [new Map<number, string>(), new Map<number, Set<string>>()]
  const reserve = client.tcc<number>('stock', {
    fence: false,
    prepare: (id) => void carriedOut.set(id, new Set()),
    commit: (id) => void carriedOut.get(id)?.add('commit'),
    rollback: (id) => void carriedOut.get(id)?.add('rollback')
  })
  let [count, isRunning] = [0, true]
  async function order(id: number): Promise<void> {
    await client.transaction({ timeout: 10_000 }, async () => {
      await reserve(id)
      if (id % 3 > 0) return
      told.set(id, 'rollback')
      throw new Error('declined')
    })
    told.set(id, 'commit')
  }
  const callers = Array.from({ length: 4 }, async () => {
    // A call may fail during a restart. Its order must then still end in one way.
    while (isRunning) await order(count++).catch(() => new Promise(setImmediate))
  })
  return {
    async more(): Promise<void> {
      for (const goal = told.size + ORDERS_PER_STEP; told.size < goal;) {
        const { size } = told
        await eventually(() => told.size > size, 'the next order')
      }
    },
    async stop(): Promise<void> {
      isRunning = false
      await Promise.all(callers)
    },
    isFinished: () => [...carriedOut.values()].every(({ size }) => size > 0),
    wrong: () => [...carriedOut].filter(([id, calls]) => calls.size > 1 || (told.has(id) && !calls.has(told.get(id)!)))
  }
}

test('the peers of the last guide to production are upgraded under load without a step, and go back', async (t) => {
  const released = checkout(LAST)
  const page = relative(ROOT, join(released, 'docs/guides/operate/production.md'))
  const url = await (await SqlServer.start(t, 'MariaDB')).createDatabase()
  const [port, httpPort] = [await freePort(), await freePort()]
  const guide = new Guide(t, {
    'mysql://seata:secret@10.0.0.9/seata': url,
    '/etc/fastify-seata': '.',
    ' --host': ` --port ${port} --http-port ${httpPort} --host`,
    ':7091': `:${httpPort}`,
    '"SECRET"': SECRET
  })
  const install = (version: string) =>
    writeFileSync(
      join(guide.folder, 'bin/fastify-seata'),
      `#!/bin/sh\nexec "${process.execPath}" "${version}/plugin/cli.ts" "$@"\n`
    )
  install(released)
  const secrets = await guide.run('echo a long password | fastify-seata password; fastify-seata token')
  const printed = (name: string) => new RegExp(`^${name}: (.*)`, 'm').exec(secrets)![1]!
  Object.assign(guide.words, {
    PASSWORD: `password: ${printed('password')}`,
    HASH: `hash: ${printed('hash')}`,
    '=TOKEN': `=${printed('token')}`
  })
  const [access, config] = blocksOf(page, 'yaml')
  guide.write('access.yml', access!)
  guide.write('seata.yml', config!)

  const commands = commandsOf(page).filter((line) => !isElsewhere(line))
  const starts = commands.filter((line) => line.startsWith('fastify-seata start'))
  const firstCheck = commands.indexOf('fastify-seata status')
  for (const command of commands.slice(0, firstCheck)) await guide.run(command)
  async function check(): Promise<void> {
    for (const { host } of guide.servers) {
      // On a busy machine, status may also report an overload.
      const status = () => guide.run(`fastify-seata status --at https://${host}:7091 || true`)
      await eventually(async () => (await status()).includes('2 of 2 answer; 1 of 1'), `both peers at ${host}`)
      t.regex(await guide.run(`curl -s --cacert $SEATA_TLS_CA https://${host}:7091/metrics`), /^seata_/m)
    }
    let output = ''
    for (const command of commands.slice(firstCheck + 1)) output += await guide.run(command)
    t.regex(output, /"storeId":"/)
  }
  await check()

  // The coordinator is upgraded before the services.
  const { createClient } = await moduleOf<typeof entry>(LAST, 'plugin/client/index.ts')
  const client = await createClient({
    applicationId: 'orders',
    servers: guide.servers.map(({ host }) => `${host}:${port}`),
    tls: { ca: readFileSync(join(guide.folder, 'ca.pem')) },
    accessKey: 'shop',
    secretKey: SECRET,
    connectTimeout: PATIENCE_MS,
    logger: silentLog
  })
  const orders = placeOrders(client)
  t.teardown(() => Promise.all([orders.stop(), client.close()]))
  await orders.more()
  for (const version of [ROOT, released]) {
    install(version)
    for (const start of starts) {
      await guide.run(`env ${start} --check`)
      t.is(await guide.servers.shift()!.stop(), 0)
      await orders.more()
      await guide.run(start)
      await check()
      await orders.more()
    }
  }
  await orders.stop()
  await eventually(orders.isFinished, 'phase two of all orders')
  t.deepEqual(orders.wrong(), [])
})
