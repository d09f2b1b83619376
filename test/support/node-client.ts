// The client for Node in tests: alone, or with a coordinator in the same process.
import type { ClientOptions } from '../../plugin/client/common/options.ts'
import type { Branch, PhaseTwoResult } from '../../plugin/client/connection/resource.ts'
import { type ClientParts, type Environment, openClient } from '../../plugin/client/instance/client.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import type { TestContext } from './context.ts'
import { PATIENCE_MS } from './eventually.ts'
import { type Logged, recordingLog } from './log.ts'

export interface TestClient extends ClientParts {
  readonly lines: Logged[]
}

/** A started client of the server at this port. It is closed at the end of the test, without waiting for unfinished work. */
export async function startClient(
  t: TestContext,
  port: number | undefined,
  options: Partial<ClientOptions> = {},
  environment: Environment = {}
): Promise<TestClient> {
  const logger = recordingLog()
  const servers = port === undefined ? undefined : [`127.0.0.1:${port}`]
  const defaults = { applicationId: 'test', servers, logger, connectTimeout: PATIENCE_MS, closeTimeout: 1 }
  const client = openClient({ ...defaults, ...options }, environment)
  t.teardown(client.close)
  await client.start()
  return { ...client, lines: logger.lines }
}

export interface RecordingResource {
  /** Such as `commit DATA`. */
  readonly calls: string[]
  /** Registers a TCC branch in the current transaction. */
  register(applicationData?: string): Promise<bigint>
}

/** Declares a resource that notes its phase-two calls. */
export function declareResource(
  { resources, transactions }: ClientParts,
  id: string,
  handle: (branch: Branch) => PhaseTwoResult | Promise<PhaseTwoResult> = () => 'done'
): RecordingResource {
  const calls: string[] = []
  const handler = (direction: string) => async (branch: Branch) => {
    calls.push(`${direction} ${branch.applicationData}`.trim())
    return handle(branch)
  }
  resources.declare({ id, branchTypes: [BranchType.TCC], commit: handler('commit'), rollback: handler('rollback') })
  const register = async (applicationData = '') =>
    resources.register({
      xid: transactions.assertWorking().xid,
      branchType: BranchType.TCC,
      resourceId: id,
      applicationData
    })
  return { calls, register }
}
