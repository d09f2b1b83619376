// A gateway in front of real Java servers in each mode. Servers are killed under load.
import type { ExecutionContext } from 'ava'
import { longTest } from '../support/long-test.ts'
import { IS_MEASURING } from '../support/measuring.ts'
import { type JavaServers, startGateway, startJavaServers } from './java-servers.ts'
import { compare, JudgedLoad } from './judged-load.ts'

const TRANSACTIONS = 300
/** How long nothing may succeed while a Raft group elects a leader (ms). It takes 1.5 to 3 s, and more on a busy machine. */
const ELECTION_MS = 10_000

longTest('file: the judge finds nothing through the gateway that it does not find at the server', async (t) => {
  const java = await startJavaServers(t, 'file')
  await compare(t, java.port, await startGateway(t, java.url), TRANSACTIONS)
})

longTest('db: when a server is killed, the other one takes over at once', async (t) => {
  const java = await startJavaServers(t, 'db')
  const gateway = await startGateway(t, java.url)
  await compare(t, java.port, gateway, TRANSACTIONS)
  const longest = await killed(t, java, gateway)
  if (IS_MEASURING) t.true(longest < 3_000)
})

longTest('raft: when the leader is killed, clients wait for the next one and lose no connection', async (t) => {
  const java = await startJavaServers(t, 'raft')
  const gateway = await startGateway(t, java.url)
  await compare(t, java.port, gateway, TRANSACTIONS)
  const longest = await killed(t, java, gateway)
  if (IS_MEASURING) t.true(longest < ELECTION_MS)
})

/** Kills the leader, or one of several servers, under load. Asserts that nothing is lost, and returns the longest time without a completed transaction. */
async function killed(t: ExecutionContext, { port, members }: JavaServers, gateway: number): Promise<number> {
  const judged = new JudgedLoad(t, gateway)
  await judged.more(TRANSACTIONS)
  const { longest: usual } = judged
  judged.longest = 0
  // The others wait 130 s before they go on with what this server was just ending.
  const ending = new Set(judged.open)
  members.find((member) => member.port === port)!.process.kill('SIGKILL')
  await judged.more(TRANSACTIONS)
  const found = await judged.end(ending)
  const ms = (time: number) => `${Math.round(time)} ms`
  t.log(`after the kill, nothing succeeded for ${ms(judged.longest)}; before, for ${ms(usual)}`)
  t.deepEqual(found, [])
  t.is(judged.load.lost, 0, 'requests that failed, or whose connection was lost')
  return judged.longest
}
