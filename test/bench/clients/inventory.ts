// The database of Seata's published scenario: one MariaDB that flushes each commit, with a table of stock for each client.
import mysql from 'mysql2/promise'
import { atSql } from '../../../plugin/client/index.ts'
import { startMariaDb } from '../../interop/mariadb.ts'
import { Processes } from '../../interop/processes.ts'
import { runSql } from '../../support/databases.ts'
import { eventually } from '../../support/eventually.ts'
import { started } from '../servers.ts'

export interface Stock {
  readonly url: string
  /** Of MariaDB. */
  readonly pid: number
  /** Waits until phase two has deleted the undo logs of a round. */
  settle(committed: number): Promise<void>
}

/** Both tables fit into it. */
const BUFFER_POOL_BYTES = 512 * 1024 * 1024

export async function startInventory(folder: string, rows: number) {
  const processes = new Processes(folder)
  const { port, pid } = await startMariaDb(processes, folder, true)
  started.add(pid)
  const urlOf = (name: string) => `mysql://root@127.0.0.1:${port}/${name}`
  await runSql(urlOf('mysql'), `SET GLOBAL innodb_buffer_pool_size = ${BUFFER_POOL_BYTES}`)
  const deducted = { node: 0, java: 0 }
  for (const name of ['node', 'java']) {
    const table = `CREATE TABLE stock (id INT PRIMARY KEY, amount INT NOT NULL) SELECT seq AS id, 0 AS amount FROM seq_1_to_${rows}`
    await runSql(urlOf('mysql'), `CREATE DATABASE ${name}; USE ${name}; ${table}`)
    // Java gets `undo_log`, and does not pay for our triggers.
    const pool = mysql.createPool(urlOf(name))
    for (const sql of await atSql(pool)) if (name === 'node' || !sql.startsWith('CREATE TRIGGER')) await pool.query(sql)
    await pool.end()
  }

  const stockOf = (name: keyof typeof deducted, url: string): Stock => ({
    url,
    pid,
    async settle(committed) {
      deducted[name] += committed
      await eventually(
        async () => (await runSql(urlOf(name), 'SELECT 1 FROM undo_log WHERE branch_id > 0 LIMIT 1')).length === 0,
        'phase two'
      )
    }
  })
  return {
    node: stockOf('node', urlOf('node')),
    java: stockOf('java', `jdbc:mysql://127.0.0.1:${port}/java?user=root`),
    /** Rejects unless each committed transaction has deducted one. */
    async stop() {
      for (const [name, expected] of Object.entries(deducted)) {
        const [{ total }] = await runSql(urlOf(name), 'SELECT -SUM(amount) AS total FROM stock')
        if (Number(total) !== expected) throw new Error(`${name} has deducted ${total} in ${expected} transactions`)
      }
      await processes.end()
    }
  }
}
