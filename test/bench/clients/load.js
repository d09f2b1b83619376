// The Node side of the comparison, like Load.java. It runs in the built package, because stripping types would add to the memory.
import { createInterface } from 'node:readline'
import { createClient } from 'fastify-seata-client'

const [address, callers, branches, uri, rows] = process.argv.slice(2)
const seata = await createClient({ applicationId: 'node', servers: [address] })
let phaseTwo = 0
const count = () => void phaseTwo++
const pay = seata.tcc('payment', { fence: false, prepare() {}, commit: count, rollback: count })

const plain = uri && (await import('mysql2/promise')).createPool({ uri, connectionLimit: Number(callers) })
const pool = plain && seata.at(plain)
const deduct = () =>
  pool.query('UPDATE stock SET amount = amount - 1 WHERE id = ?', [1 + Math.floor(Math.random() * rows)])

async function work() {
  for (let i = 0; i < Number(branches); i++) await (pool ? deduct() : pay({ amount: 7 }))
}

for await (const ms of createInterface(process.stdin)) {
  const end = performance.now() + Number(ms)
  let committed = 0
  let failed = 0
  const caller = async () => {
    while (performance.now() < end) {
      try {
        await seata.transaction({ name: 'bench' }, work)
        committed++
      } catch (error) {
        if (failed++ === 0) console.error(error)
      }
    }
  }
  await Promise.all(Array.from({ length: Number(callers) }, caller))
  console.log('done', committed, failed, phaseTwo)
  phaseTwo = 0
}
await seata.close()
await plain?.end()
