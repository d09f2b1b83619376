// The leader of two peers is killed and stopped at generated moments. Every time that the other one then shows is near
// the truth, or unknown.
import { Peers } from '../../e2e/peers.ts'
import { longUnless } from '../../support/long-test.ts'
import { SqlServer } from '../../support/sql-server.ts'
import { ARGS, runRounds } from './rounds.ts'

for (const seed of [1, 2, 3, 4, 5, 6]) {
  longUnless(seed === 1)(`after failovers, every time is true or unknown, seed ${seed}`, async (t) => {
    const peers = new Peers(t, await (await SqlServer.start(t, 'PostgreSQL')).createDatabase(), ...ARGS)
    const mend = async () => {
      await peers.growTo(2)
      await peers.settled()
    }
    await mend()
    const coordinator = {
      ports: () => peers.all.map(({ port }) => port),
      url: () => peers.all[0]!.url,
      async aim() {
        const leader = await peers.leader()
        return (signal: NodeJS.Signals) => peers.end(signal, leader)
      },
      mend
    }
    await runRounds(t, seed, coordinator, seed % 2 ? ['SIGKILL', 'SIGTERM'] : ['SIGTERM', 'SIGKILL', 'SIGKILL'])
  })
}
