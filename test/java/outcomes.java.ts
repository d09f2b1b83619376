// What the application behind each family of clients learns when its work succeeds, but its transaction does not.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test, { type ExecutionContext } from 'ava'
import { createClient, type SeataError } from '../../plugin/client/index.ts'
import { BranchStatus, BranchType, GlobalStatus, statusName } from '../../tc-core/wire/messages/codes.ts'
import { BranchReport } from '../../tc-core/wire/messages/index.ts'
import type { SeataClient } from '../client/client.ts'
import { asGo, isAnswered } from '../client/go.ts'
import { grpcChannel } from '../client/grpc.ts'
import { buildProgram } from '../drill/java-programs.ts'
import { newSecret, participantsFile } from '../plugin/participants/services.ts'
import { type App, startApp } from '../support/app.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { Dialogue } from './java-client.ts'

type Work = (xid: string) => Promise<unknown>
/** Runs the work in a transaction, and resolves with what its caller sees. */
type Application = (timeout: number, work: Work) => Promise<string>
type Family = (t: ExecutionContext, server: App) => Promise<Application>

const SHORT_MS = 1_000
const LONG_MS = 600_000
const ERRORS = ['success', 'error', 'error', 'error']

/** What it learns if all goes well, if its work ends late, if its commit is refused, and after an operator's rollback. */
const TABLE: readonly [name: string, Family, learns: readonly string[], declare?: typeof longTest][] = [
  ['Node.js', node, ['success', 'SEATA_ROLLED_BACK', 'SEATA_ROLLED_BACK', 'SEATA_ROLLED_BACK']],
  ['plain HTTP', http, ['200', '409', '409', '409']],
  ['a generated gRPC client', generated, ['Committed', 'TimeoutRollbacked', 'TimeoutRollbacking', 'TimeoutRollbacked']],
  ['Java 1.4', java('1.4.2'), ERRORS, longTest],
  ['Java 1.5', java('1.5.2'), ERRORS, longTest],
  ['Java 1.6', java('1.6.1'), ERRORS],
  ['Java 1.7', java('1.7.1'), ERRORS, longTest],
  ['Java 2.0', java('2.0.0'), ERRORS, longTest],
  ['Java 2.6', java('2.6.0'), ERRORS, longTest],
  ['Java 2.6 over gRPC', java('2.6.0', '-Dtransport.protocol=grpc'), ERRORS, longTest],
  ['seata-go 1.2', go, ERRORS, longTest],
  ['a stand-in for seata-go 2', async (_, { client }) => likeGo2(await client()), ERRORS],
  ['a stand-in for seata-go 2 over gRPC', async (t, { port }) => likeGo2(grpcChannel(t, port).client()), ERRORS]
]

for (const [name, family, learns, declare = test.serial] of TABLE)
  declare(`with ${name}, an application learns of each rollback`, async (t) => {
    t.timeout(900_000)
    const participants = participantsFile(t, { unused: { url: 'http://127.0.0.1:0', secrets: [newSecret()] } })
    const server = await startApp(t, { participants })
    const run = await family(t, server)
    const rm = (await server.client()).keepAlive()
    await rm.registerRM('stock')
    const late: Work = (xid) => eventually(async () => (await rm.status(xid)).globalStatus === GlobalStatus.Finished)
    const refused: Work = async (xid) => {
      const { branchId } = await rm.register(xid, 'stock', BranchType.TCC)
      await rm.request({ type: BranchReport.code, xid, branchId, branchStatus: BranchStatus.Unknown })
    }
    const byOperator: Work = (xid) =>
      server.app.inject().post(`/api/v1/transactions/${xid}/act`).body({ action: 'rollback', reason: 'test' }).end()
    const seen = [
      await run(LONG_MS, async () => {}),
      await run(SHORT_MS, late),
      await run(LONG_MS, refused),
      await run(LONG_MS, byOperator)
    ]
    t.deepEqual(seen, learns)
  })

async function node(t: ExecutionContext, { port }: App): Promise<Application> {
  const seata = await createClient({ applicationId: 'orders', servers: [`127.0.0.1:${port}`] })
  t.teardown(() => seata.close())
  return (timeout, work) =>
    seata
      .transaction({ name: 'order', timeout }, ({ xid }) => work(xid))
      .then(
        () => 'success',
        ({ code }: SeataError) => code
      )
}

async function http(_: ExecutionContext, { app }: App): Promise<Application> {
  return async (timeout, work) => {
    const { xid } = (await app.inject().post('/transactions').body({ name: 'order', timeout })).json()
    await work(xid)
    return String((await app.inject().post(`/transactions/${xid}/commit`)).statusCode)
  }
}

async function generated(t: ExecutionContext, { port }: App): Promise<Application> {
  const client = grpcChannel(t, port).client()
  await client.registerTM()
  return async (timeout, work) => {
    const { xid } = await client.begin('order', timeout)
    await work(xid)
    return statusName((await client.commit(xid)).globalStatus)
  }
}

function java(version: string, ...flags: string[]): Family {
  return async (t, { port }) => {
    const program = await buildProgram(t, version, 'Order')
    return inProgram(t, new Dialogue('java', [...flags, ...program('file', `127.0.0.1:${port}`)]))
  }
}

async function go(t: ExecutionContext, { port }: App): Promise<Application> {
  const path = join(temporaryDirectory(t), 'orders')
  await promisify(execFile)('go', ['build', '-o', path, '.'], { cwd: join(import.meta.dirname, '../interop/go') })
  return inProgram(t, new Dialogue(path, [`127.0.0.1:${port}`, 'orders']))
}

function inProgram(t: ExecutionContext, program: Dialogue): Application {
  t.teardown(() => program.child.kill('SIGKILL'))
  return async (timeout, work) => {
    await work(await program.ask(`${timeout} -1`))
    return program.ask('0')
  }
}

/** After late work, it sends a rollback. It takes any answer for a success. */
function likeGo2(client: SeataClient): Application {
  asGo(client)
  return async (timeout, work) => {
    const { xid } = await client.begin('order', timeout)
    await work(xid)
    return (await isAnswered(client, timeout === SHORT_MS ? 'rollback' : 'commit', xid)) ? 'success' : 'error'
  }
}
