// The callers of the sale with the client for Node.js. It takes the same commands as HotRow.java.
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import mysql from 'mysql2/promise'
import { createClient } from '../../../plugin/client/index.ts'

const AFTER_MS = 2
const ROLLBACKS = 0.1

const [addresses = '', uri = '', callers] = process.argv.slice(2)
const seata = await createClient({ applicationId: 'node', servers: addresses.split(';') })
const pool = seata.at(mysql.createPool({ uri, connectionLimit: Number(callers) }))
const counts = { committed: 0, rolledBack: 0, gaveUp: 0 }
let running: Promise<unknown>[] = []
let isOver = false

async function deduct(row: number, autoCommit: boolean): Promise<void> {
  const connection = await pool.getConnection()
  try {
    if (!autoCommit) await connection.beginTransaction()
    await connection.query('UPDATE stock SET amount = amount - 1 WHERE id = ?', [row])
    if (!autoCommit) await connection.commit()
  } finally {
    connection.release()
  }
}

async function buy(name: string, row: number, workMs: number, autoCommit: boolean): Promise<void> {
  let failure: keyof typeof counts = 'gaveUp'
  try {
    await seata.transaction({ name }, async () => {
      if (workMs > 0) await sleep(workMs)
      await deduct(row, autoCommit)
      await sleep(AFTER_MS)
      if (Math.random() >= ROLLBACKS) return
      failure = 'rolledBack'
      throw new Error('the payment failed')
    })
    counts.committed++
  } catch {
    counts[failure]++
  }
}

/** Resolves when it has the row. */
function hold(row: number): Promise<void> {
  return new Promise((resolve) => {
    const holder = seata.transaction({ name: 'stuck', timeout: 600_000 }, async () => {
      await deduct(row, true)
      resolve()
      while (!isOver) await sleep(50)
    })
    running.push(holder.then(() => counts.committed++))
  })
}

for await (const line of createInterface(process.stdin)) {
  const [command, name = '', ...words] = line.split(' ')
  isOver = command === 'stop'
  if (isOver) await Promise.all(running)
  if (command === 'start') {
    const [row, hotPercent, workMs, autoCommit, isStuck] = words.map((word) => JSON.parse(word))
    running = []
    if (isStuck) await hold(row)
    const call = async (_: unknown, own: number) => {
      while (!isOver) await buy(name, 100 * Math.random() < hotPercent ? row : own, workMs, autoCommit)
    }
    running.push(...Array.from({ length: Number(callers) }, call))
  }
  console.log(`done ${Object.values(counts).join(' ')}`)
  counts.committed = counts.rolledBack = counts.gaveUp = 0
}
process.exit()
