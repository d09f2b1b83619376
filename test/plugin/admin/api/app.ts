// An app with a coordinator, its HTTP API, and a client whose branches can get stuck.

import type { FastifyInstance, InjectOptions } from 'fastify'
import { BranchStatus, BranchType } from '../../../../tc-core/wire/messages/codes.ts'
import type { SeataClient } from '../../../client/client.ts'
import { startApp } from '../../../support/app.ts'
import type { TestContext } from '../../../support/context.ts'

export const RESOURCE = 'jdbc:mysql://db/shop?a=1&b=%20/x'

export interface Api {
  readonly app: FastifyInstance
  readonly port: number
  readonly client: SeataClient
  get(path: string): Promise<{ status: number; body: any }>
  post(path: string, body: unknown, more?: InjectOptions): Promise<{ status: number; body: any }>
  /** A transaction with a locked row whose rollback the RM refuses for good. */
  stuck(name?: string, row?: string): Promise<string>
}

export const at = (xid: string) => `/transactions/${encodeURIComponent(xid)}`

export async function startApi(t: TestContext, options: Parameters<typeof startApp>[1] = {}): Promise<Api> {
  const { app, port, client: connect } = await startApp(t, options)
  const client = await connect()
  await client.registerTM()
  await client.registerRM(RESOURCE)
  client.onBranch = (_, kind) =>
    kind === 'commit' ? BranchStatus.PhaseTwo_Committed : BranchStatus.PhaseTwo_RollbackFailed_Unretryable
  const ask = async (request: InjectOptions) => {
    const { statusCode, body, headers } = await app.inject(request)
    const isJson = String(headers['content-type']).startsWith('application/json')
    return { status: statusCode, body: isJson ? JSON.parse(body) : body }
  }
  const url = (path: string) => `${options.prefix ?? ''}/api/v1${path}`
  return {
    app,
    port,
    client,
    get: (path) => ask({ url: url(path) }),
    post: (path, payload, more) => ask({ method: 'POST', url: url(path), payload: payload as object, ...more }),
    async stuck(name = 'buy', row = 'stock:1') {
      const { xid } = await client.begin(name)
      await client.register(xid, RESOURCE, BranchType.AT, row)
      await client.rollback(xid)
      return xid
    }
  }
}
