// Runs on Bun and Deno. Calls a service in several ways, and prints how each transaction has ended.
import { request } from 'node:http'
import undici from 'undici'

const [server, origin] = process.argv.slice(2) as [string, string]
const early = fetch
const { createClient } = await import('../../../../plugin/client/index.ts')
const kept = fetch
const seata = await createClient({ servers: [server], applicationId: 'orders', propagateTo: [origin] })
const POST = { method: 'POST', headers: { 'content-type': 'text/plain' }, body: 'book' }
const ways: Record<string, () => Promise<unknown>> = {
  fetch: () => kept(`${origin}/200`, POST),
  early: () => early(`${origin}/200`, POST),
  request: () => fetch(new Request(`${origin}/200`, POST)),
  options: () => fetch(`${origin}/200`, new Request(`${origin}/200`, POST) as RequestInit),
  byHand: () => fetch(`${origin}/200`, { ...POST, headers: { ...POST.headers, ...seata.headers() } }),
  http: () => new Promise((resolve) => request(`${origin}/200`, POST, resolve).end(POST.body)),
  refused: () => ways.byHand!().then(() => Promise.reject(new Error('sold out'))),
  failed: () => fetch(`${origin}/500`, POST),
  undici: () => undici.request(`${origin}/200`, POST)
}
const results: Record<string, string> = {}
// The client only warns of it.
if (process.versions.deno) delete ways.early
for (const name of Object.keys(ways))
  results[name] = await seata.transaction({}, ways[name]!).then(
    () => 'committed',
    ({ message }) => message
  )
console.log(JSON.stringify(results))
process.exit()
