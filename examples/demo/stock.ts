// A service in AT mode, which locks the rows that it changes. The demo has no database, so this sends what Seata's Java client would.

import { setTimeout as sleep } from 'node:timers/promises'
import Fastify from 'fastify'
import { BranchType, ResultCode } from '../../tc-core/wire/messages/codes.ts'
import { SeataClient } from '../../test/client/client.ts'

const DATABASE = 'jdbc:mysql://db/stock'
const LOCK_ATTEMPTS = 7
const LOCK_RETRY_MS = 50

/** Resolves with its origin. */
export async function openStock(port: number): Promise<string> {
  let client: SeataClient
  const connect = async () => {
    client = (await SeataClient.connect({ port, applicationId: 'stock' })).keepAlive()
    // The coordinator closes a silent connection, for example after the computer has slept.
    client.socket.once('close', connect)
    await client.registerRM(DATABASE)
  }
  await connect()
  const app = Fastify().post('/:product', async ({ headers, url }, reply) => {
    const [xid, product] = [String(headers.tx_xid), url.slice(1)]
    for (let attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
      const { resultCode } = await client.register(xid, DATABASE, BranchType.AT, `product:${product}`)
      if (resultCode === ResultCode.Success) return {}
      await sleep(LOCK_RETRY_MS)
    }
    return reply.code(409).send()
  })
  return app.listen({ host: '127.0.0.1', port: 0 })
}
