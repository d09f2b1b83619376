// Calls at a steady rate with our client's default settings, and never repeats a call. See caller.ts for its output.
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '../../plugin/client/index.ts'

const [options, name, ...numbers] = process.argv.slice(2) as [string, string, ...string[]]
const [pauseMs, workMs, timeout] = numbers.map(Number) as [number, number, number]
const say = (n: number, fact: string) => console.log(`call ${n} ${fact}`)

const seata = await createClient({ applicationId: name, ...JSON.parse(options) })
const reserve = seata.tcc(name, {
  fence: false,
  prepare: (_n: number) => {},
  commit: (n) => say(n, 'carriedOut commit'),
  rollback: (n) => say(n, 'carriedOut rollback')
})

async function call(n: number): Promise<void> {
  const declined = new Error('declined')
  say(n, `started ${Date.now()}`)
  try {
    await seata.transaction({ name: 'order', timeout }, async ({ xid }) => {
      say(n, `xid ${xid}`)
      await sleep(workMs / 2)
      await reserve(n)
      await sleep(workMs / 2)
      say(n, n % 3 === 0 ? 'asked rollback' : 'asked commit')
      if (n % 3 === 0) throw declined
    })
    say(n, 'result ok')
  } catch (error) {
    say(n, `result ${error === declined ? 'ok' : error}`)
  }
}

for (let n = 0; ; await sleep(pauseMs)) void call(n++)
