// The client and a coordinator that is killed under load.
import test from 'ava'
import type { SeataError } from '../../../plugin/client/index.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually, PATIENCE_MS } from '../../support/eventually.ts'
import { startClient } from '../../support/node-client.ts'
import { freePort } from '../../support/ports.ts'
import { ServerProcess } from '../../support/processes.ts'

test('after a restart all resources are served again, and every reported outcome is what the branches got', async (t) => {
  const port = await freePort()
  const args = ['start', '--port', String(port), '--http-port', '0', '--kv', `sqlite:${temporaryDirectory(t)}`]
  let server = new ServerProcess(t, args)
  await server.ready()
  const { api } = await startClient(t, port, { commitTimeout: PATIENCE_MS })
  /** By transaction and action: `prepared`, or the call of phase two. */
  const branches = new Map<string, string>()
  const actions = ['debit', 'credit'].map((name) => {
    const note = (state: string) => (id: number) => void branches.set(`${id} ${name}`, state)
    return api.tcc(name, {
      fence: false,
      prepare: note('prepared'),
      commit: note('commit'),
      rollback: note('rollback')
    })
  })

  const outcomes: string[] = []
  let isRunning = true
  let lastId = -1
  const caller = async () => {
    while (isRunning) {
      const id = ++lastId
      const work = async () => {
        for (const action of actions) await action(id)
        if (id % 3 === 0) throw new Error('cancelled')
      }
      const failed = ({ outcome = 'rolledBack' }: SeataError) => (outcome === 'rolledBack' ? 'rollback' : outcome)
      outcomes[id] = await api.transaction({ timeout: 600_000 }, work).then(() => 'commit', failed)
    }
  }
  const callers = Promise.all(Array.from({ length: 32 }, caller))
  await eventually(() => lastId > 200)
  await server.kill('SIGKILL')
  const killedAt = lastId
  server = new ServerProcess(t, args)
  await eventually(() => lastId > killedAt + 200)
  isRunning = false
  await callers

  await eventually(() => ![...branches.values()].includes('prepared'), 'the end of all branches')
  t.deepEqual(
    [...branches].filter(([key, state]) => outcomes[Number.parseInt(key, 10)] !== state),
    []
  )
  t.true(outcomes.slice(killedAt + 1).includes('commit'))
  t.deepEqual([...new Set(outcomes)].sort(), ['commit', 'rollback'])
})
