// `npm run bench -- far`: how long a caller waits for one AT transaction if the coordinator's database is far away.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { run } from './compare.ts'
import { seata } from './peer-side.ts'
import { formatted } from './report.ts'
import type { Round } from './round.ts'
import { DATA } from './servers.ts'
import { oursOnMariaDb } from './sql-side.ts'
import { tablePart } from './table-part.ts'

const ROUND_TRIP_MS = 40
/** Fewer than Seata's 30 connections to its database, so that no caller waits for one. */
const CALLERS = [1, 16]

/** Resolves with the port of a relay that delays all bytes. */
async function farAway(port: number): Promise<number> {
  const forward = (from: Socket, to: Socket) => {
    from.on('data', (chunk) => setTimeout(() => to.write(chunk), ROUND_TRIP_MS / 2))
    from.on('close', () => setTimeout(() => to.destroy(), ROUND_TRIP_MS)).on('error', () => {})
  }
  const relay = createServer({ noDelay: true }, (client) => {
    const server = connect({ host: '127.0.0.1', port, noDelay: true })
    forward(client, server)
    forward(server, client)
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  return (relay.address() as AddressInfo).port
}

export async function measureFar(args: string[]): Promise<void> {
  const { seconds, save } = tablePart('far', args)
  const sides = { 'Seata, db mode': seata(DATA, 'db', farAway), 'two peers': oursOnMariaDb(DATA, farAway) }
  const rounds: Round[] = []
  const rows: string[][] = []
  for (const [name, side] of Object.entries(sides)) {
    const server = await side.start()
    // The time goes to the network, so it is enough that classes are loaded and connections open.
    await run(server, 'at', 4, seconds)
    for (const callers of CALLERS) rounds.push(await run(server, 'at', callers, seconds))
    const waits = rounds.slice(-CALLERS.length).map(({ latencyMs }) => latencyMs.p50!)
    rows.push([name, ...waits.map((ms) => `${formatted(ms, 0)} ms, ${formatted(ms / ROUND_TRIP_MS, 1)} round trips`)])
    await server.stop()
  }
  const head = ['coordinator', 'a single caller', `one of ${CALLERS[1]} callers`]
  const what = `Each figure is the median wait in a run of ${seconds} s, with a round trip of ${ROUND_TRIP_MS} ms.`
  save({ title: 'A distant database', what, head, rows }, rounds)
}
