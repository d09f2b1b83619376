// Chains of services in which each has the client of the last release or ours. The last service works, and may then
// fail. The launcher goes on whatever it is told.
//
// - No failed attempt keeps its work.
// - A launcher that reports a rollback has committed nothing, and a plain success commits in every chain.
import from from '@fastify/reply-from'
import type { ExecutionContext } from 'ava'
import type { FastifyReply } from 'fastify'
import { Agent, getGlobalDispatcher, RetryAgent, setGlobalDispatcher } from 'undici'
import type { Client } from '../../plugin/client/index.ts'
import { addClient } from '../../plugin/client/routes/plugin.ts'
import { type Kind, pathOf, startWallet } from '../e2e/wallet.ts'
import { type AtDatabase, atTest } from '../plugin/client/at/harness.ts'
import { releasedAddClient } from '../plugin/client/released.ts'
import { createService, TRANSACTIONAL } from '../plugin/client/routes/service.ts'
import { longUnless } from '../support/long-test.ts'
import { firstOrAll } from '../support/runs.ts'

const VERSIONS = ['old', 'new'] as const
const KINDS: Kind[] = ['xa', 'at', 'action']
const PLAIN_DISPATCHER = getGlobalDispatcher()

/** Resolves with the last status. */
type Send = (url: string, seata: Client) => Promise<number>

async function once(url: string): Promise<number> {
  const response = await fetch(url, { method: 'POST' })
  await response.arrayBuffer()
  return response.status
}

async function twice(url: string): Promise<number> {
  const status = await once(url)
  return status < 400 ? status : once(url)
}

async function retryAgent(url: string, seata: Client): Promise<number> {
  const agent = new RetryAgent(new Agent(), { methods: ['POST'], statusCodes: [429, 503], minTimeout: 1 })
  const { origin, pathname: path } = new URL(url)
  try {
    const { statusCode, body } = await agent.compose(seata.interceptor).request({ origin, path, method: 'POST' })
    await body.dump()
    return statusCode
  } finally {
    await agent.destroy()
  }
}

/** How the launcher calls, and what the last service answers to each attempt. */
const CALLS: [send: Send, ...statuses: number[]][] = [
  ...[200, 401, 409, 429, 500].map((status): [Send, number] => [once, status]),
  [once, 307, 200],
  [once, 307, 409],
  ...[twice, retryAgent].flatMap((send) => [429, 503].map((status): [Send, number, number] => [send, status, 200]))
]

type Pass = (url: string, reply: FastifyReply, seata: Client) => unknown

/** What a service between the two does. */
const MIDDLES: Record<string, Pass | undefined> = {
  'no service between them': undefined,
  'a service that passes the status on': async (url, reply) => reply.code(await once(url)).send(),
  'a service that hides every failure': (url, _, seata) => seata.mayFail(() => once(url)).then(() => ''),
  'a service that retries': async (url, reply, seata) => reply.code(await retryAgent(url, seata)).send(),
  'a proxy': (url, reply) => reply.from(url)
}

/** Starts both versions of each service. */
async function startChains(t: ExecutionContext, database: AtDatabase, pass: Pass | undefined) {
  const server = `127.0.0.1:${database.port}`
  const clients = { old: await releasedAddClient(), new: addClient }
  const chains = []
  for (const last of VERSIONS) {
    const wallet = await startWallet(t, database, [server], clients[last])
    for (const middle of pass ? VERSIONS : [undefined]) {
      let { origin } = wallet
      if (pass && middle) {
        const options = { trust: () => true, propagateTo: [origin] }
        const { app, listen } = await createService(t, server, options, {}, clients[middle])
        await app.register(from, { destroyAgent: true })
        app.post('/*', TRANSACTIONAL, ({ url }, reply) => pass(wallet.origin + url, reply, app.seata))
        origin = await listen()
      }
      for (const first of VERSIONS) {
        const { app } = await createService(t, server, { propagateTo: [origin] }, {}, clients[first])
        await app.ready()
        chains.push({ name: [first, middle, last].filter(Boolean).join('-'), wallet, origin, seata: app.seata })
      }
    }
  }
  return chains
}

for (const [title, pass] of Object.entries(MIDDLES))
  atTest(
    `a launcher and a callee of either version, with ${title}`,
    async (t, database) => {
      const cases = KINDS.flatMap((kind) =>
        CALLS.flatMap(([send, ...statuses]) =>
          firstOrAll(['mayFail', 'plain']).map((how) => ({
            kind,
            send,
            statuses,
            how,
            id: [kind, send.name, ...statuses, how].join('-')
          }))
        )
      )
      const faults: string[] = []
      for (const { name, wallet, origin, seata } of await startChains(t, database, pass)) {
        const committed = new Set<string>()
        for (const { kind, send, statuses, how, id } of cases) {
          // Two versions in one process wrap each other's dispatcher again at every transaction.
          setGlobalDispatcher(PLAIN_DISPATCHER)
          const call = () => send(origin + pathOf(kind, `${name}-${id}`, ...statuses), seata).catch(() => {})
          await seata
            .transaction({ timeout: 600_000 }, () => (how === 'mayFail' ? seata.mayFail(call) : call()))
            .then(
              () => committed.add(id),
              ({ code }) => t.is(code, 'SEATA_ROLLED_BACK')
            )
        }
        const own = [...(await wallet.kept())].filter((work) => work.startsWith(`${name}-`))
        const kept = new Set(own.map((work) => work.slice(name.length + 1)))
        t.log(`${name}: ${committed.size} of ${cases.length} orders have committed`)
        for (const { statuses, id } of cases)
          for (const [attempt, status] of statuses.entries()) {
            const work = `${id}/${attempt}`
            const mayStay = committed.has(id) && status < 400
            if (kept.has(work) && !mayStay) faults.push(`${name} keeps ${work}`)
            if (!kept.has(work) && status === 200 && attempt === 0) faults.push(`${name} loses ${work}`)
          }
      }
      t.deepEqual(faults, [])
    },
    'postgres',
    longUnless(!pass)
  )
