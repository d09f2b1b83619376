// The database of the sale: one MariaDB that flushes each commit, with a table of stock.
import mysql from 'mysql2/promise'
import { atSql } from '../../../plugin/client/index.ts'
import { startMariaDb } from '../../interop/mariadb.ts'
import { Processes } from '../../interop/processes.ts'
import { runSql } from '../../support/databases.ts'
import { eventually } from '../../support/eventually.ts'
import { started } from '../servers.ts'

export async function startInventory(folder: string, isJava: boolean, rows = 1_000) {
  const processes = new Processes(folder)
  const { port, pid } = await startMariaDb(processes, folder, true)
  started.add(pid)
  const server = `mysql://root@127.0.0.1:${port}`
  const url = `${server}/shop`
  const table = `CREATE TABLE stock (id INT PRIMARY KEY, amount INT NOT NULL) SELECT seq AS id, 0 AS amount FROM seq_0_to_${rows}`
  await runSql(`${server}/mysql`, `CREATE DATABASE shop; USE shop; ${table}`)
  // Java gets `undo_log`, and does not pay for our triggers.
  const pool = mysql.createPool(url)
  for (const sql of await atSql(pool)) if (!isJava || !sql.startsWith('CREATE TRIGGER')) await pool.query(sql)
  await pool.end()
  return {
    url: isJava ? `jdbc:mysql://127.0.0.1:${port}/shop?user=root` : url,
    /** Rejects unless each commit, and nothing else, has deducted one. A failed call may have committed. */
    async check(commits: number, failed = 0) {
      const deducted = async () => Number((await runSql(url, 'SELECT -SUM(amount) AS total FROM stock'))[0].total)
      const fits = (total: number) => total >= commits && total <= commits + failed
      await eventually(async () => fits(await deducted()), `a stock that fits ${commits} commits`)
    },
    phaseTwoDone: () =>
      eventually(
        async () => (await runSql(url, 'SELECT 1 FROM undo_log WHERE log_status = 0 LIMIT 1')).length === 0,
        'phase two'
      ),
    stop: () => processes.end()
  }
}
