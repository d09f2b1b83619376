// Repairs a dirty row as the page of its transaction and docs/guides/operate/on-call.md say: with their statements in the database, and with the command line.
import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { promisify } from 'node:util'
import type { TransactionDetail } from '../../tc-core/operator/operator.ts'
import { load } from '../ui/web.ts'
import type { Database } from './mariadb.ts'
import { findTool } from './processes.ts'

const REPOSITORY = resolve(import.meta.dirname, '../..')
const run = promisify(execFile)

/** What becomes of the change that somebody made after the transaction. */
export type Later = 'go' | 'stay'

interface Image {
  id: string
  balance: number
}

/** @param at HOST:PORT of the coordinator */
export async function repairDirtyRow({ port, user }: Database, at: string, later: Later): Promise<void> {
  const tx = async (...args: string[]) => {
    const { stdout } = await run(process.execPath, ['plugin/cli.ts', 'tx', ...args, '--at', at], { cwd: REPOSITORY })
    return stdout
  }
  const [failed] = JSON.parse(await tx('list', '--stage', 'failed', '--json')).items
  const transaction = JSON.parse(await tx('show', failed.xid, '--json')) as TransactionDetail
  const { commandsFor, dirtyBranches } = await load('model/repair.js')
  const [branch] = dirtyBranches(transaction)
  const { images, current, forget } = commandsFor(transaction.xid, branch)
  const schema = new URL(branch.resource.replace('jdbc:', '')).pathname.slice(1)
  const sql = async (statement: string) => {
    const args = ['--no-defaults', '-h127.0.0.1', `-P${port}`, `-u${user}`, '--batch', '--skip-column-names', schema]
    const { stdout } = await run(findTool('mariadb'), [...args, '-e', statement])
    return stdout.split('\n').flatMap((line) => (line === '' ? [] : [line.split('\t')]))
  }
  const logged = await sql(images)
  const [before, after] = [imagesOf(logged, 'beforeImage').reverse(), imagesOf(logged, 'afterImage')]
  for (const [id, now] of await sql(current)) {
    // Of several images of a row, the first one is that before the transaction, and the last one that after it.
    const [first, last] = [before, after].map((all) => all.findLast((image) => image.id === id)!.balance) as [
      number,
      number
    ]
    const correct = later === 'go' ? last : Number(now) + first - last
    await sql(`UPDATE account SET balance = ${correct} WHERE id = ${id}`)
  }
  if (later === 'stay') await sql(forget)
  await tx('retry', transaction.xid, '--reason', 'the row is corrected', '--yes')
}

/** The rows in one kind of images. Each has a line for each of its two columns, in any order. */
function imagesOf(logged: readonly (readonly string[])[], kind: string): Image[] {
  const fields = logged.filter(([, , image]) => image === kind).map(([, , , column, value]) => [column, value] as const)
  const rows = fields.flatMap((field, i) => (i % 2 === 0 ? [Object.fromEntries([field, fields[i + 1]!])] : []))
  return rows.map(({ id, balance }) => ({ id, balance: Number(balance) }))
}
