// A service in AT mode, which locks the rows that it changes. Do not copy this file: a real service wraps its pool with
// `app.seata.at`. The demo has no database, so it asks for the locks through the client's inner parts.
import { setTimeout as sleep } from 'node:timers/promises'
import Fastify from 'fastify'
import seataClient, { SeataError } from '../../plugin/client/index.ts'
import { openClient } from '../../plugin/client/instance/client.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'

const DATABASE = 'jdbc:mysql://db/stock'
const LOCK_ATTEMPTS = 7
const LOCK_RETRY_MS = 50

/** Resolves with its origin. */
export async function openStock(port: number): Promise<string> {
  const options = { applicationId: 'stock', servers: [`127.0.0.1:${port}`] }
  const { resources, start } = openClient(options)
  const done = async () => 'done' as const
  resources.declare({ id: DATABASE, branchTypes: [BranchType.AT], commit: done, rollback: done })
  await start()
  const app = Fastify()
  // A transactional route tells its caller its name. Otherwise traces show only its URL.
  await app.register(seataClient, { ...options, trust: () => true })
  app.post('/:product', { config: { transaction: true } }, async ({ transaction, url }, reply) => {
    const [xid, product] = [transaction.xid, url.slice(1)]
    for (let attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
      try {
        await resources.register({
          xid,
          resourceId: DATABASE,
          branchType: BranchType.AT,
          lockKeys: `product:${product}`
        })
        return {}
      } catch (error) {
        if (!(error instanceof SeataError && error.code === 'SEATA_LOCK_CONFLICT')) throw error
      }
      await sleep(LOCK_RETRY_MS)
    }
    return reply.code(409).send()
  })
  return app.listen({ host: '127.0.0.1', port: 0 })
}
