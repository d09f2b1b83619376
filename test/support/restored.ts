// A store that is on hold after a restore, with undecided orders that have labels.
import { join } from 'node:path'
import { createClient } from '../../plugin/client/index.ts'
import { startApp } from './app.ts'
import { runCommand } from './command.ts'
import type { TestContext } from './context.ts'
import { temporaryDirectory } from './directory.ts'
import { recordingLog } from './log.ts'

/** The orders are numbered from 1, in the label `order`. Resolves with the URL of the store, and their XIDs. */
export async function restoredStore(t: TestContext, orders: number): Promise<{ kv: string; xids: string[] }> {
  const folder = temporaryDirectory(t)
  const [old, kv, file] = [`sqlite:${folder}/old`, `sqlite:${folder}/new`, join(folder, 'backup')]
  const { app, port } = await startApp(t, { kv: old })
  const client = await createClient({ servers: [`127.0.0.1:${port}`], applicationId: 'shop', logger: recordingLog() })
  const backedUp = Promise.withResolvers<void>()
  const running: Promise<unknown>[] = []
  const begin = (order: number) =>
    new Promise<string>((resolve, reject) => {
      const options = { name: 'order', timeout: 3_600_000, labels: { order } }
      const work = ({ xid }: { xid: string }) => {
        resolve(xid)
        return backedUp.promise
      }
      running.push(client.transaction(options, work).catch(reject))
    })
  const xids: string[] = []
  while (xids.length < orders) {
    const length = Math.min(200, orders - xids.length)
    xids.push(...(await Promise.all(Array.from({ length }, (_, i) => begin(xids.length + i + 1)))))
  }
  await runCommand(['backup', file, '--kv', old])
  backedUp.resolve()
  await Promise.all(running)
  await client.close()
  await app.close()
  await runCommand(['restore', file, '--kv', kv])
  return { kv, xids }
}
