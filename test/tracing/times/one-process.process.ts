// One process is killed and stopped at generated moments. Every time that it then shows is near the truth, or unknown.
import { temporaryDirectory } from '../../support/directory.ts'
import { realSleep } from '../../support/eventually.ts'
import { longUnless } from '../../support/long-test.ts'
import { freePort } from '../../support/ports.ts'
import { ServerProcess } from '../../support/processes.ts'
import { ARGS, runRounds } from './rounds.ts'

for (const seed of [1, 2, 3, 4, 5, 6]) {
  longUnless(seed === 1)(`after restarts, every time is true or unknown, seed ${seed}`, async (t) => {
    // XIDs have the port, so it stays the same.
    const port = await freePort()
    const args = ['start', '--kv', `sqlite:${temporaryDirectory(t)}`, '--port', `${port}`, '--http-port', '0', ...ARGS]
    let server = new ServerProcess(t, args)
    let { httpPort } = await server.ready()
    const restart = async (signal: NodeJS.Signals, ms: number) => {
      await server.kill(signal)
      await realSleep(ms)
      server = new ServerProcess(t, args)
      httpPort = (await server.ready()).httpPort
    }
    const coordinator = {
      ports: () => [port],
      url: () => `http://127.0.0.1:${httpPort}`,
      aim: async () => restart,
      mend: async () => {}
    }
    await runRounds(t, seed, coordinator, seed % 2 ? ['SIGKILL', 'SIGTERM'] : ['SIGTERM', 'SIGKILL', 'SIGKILL'])
  })
}
