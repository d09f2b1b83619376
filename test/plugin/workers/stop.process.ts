// A stop of all workers completes what they have begun, whichever of them has a part in it.

import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { commitUnderWay } from '../../e2e/under-way.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { ended, WorkersProcess } from './servers.ts'

longTest('requests in flight are completed, also if TM, RM and leader are at different workers', async (t) => {
  const server = new WorkersProcess(t, 3, 'memory:')
  const { port } = await server.ready()
  // Connections that follow each other usually reach different workers, so the RM is at another one than its TM.
  const { committed, answer } = await commitUnderWay(t, port)
  server.child.kill('SIGTERM')
  await eventually(() => server.stderr.includes('"stops"'))
  // Without the others, the worker of the RM would have ended by now.
  await new Promise((resolve) => setTimeout(resolve, 500))
  answer()
  t.is((await committed).globalStatus, GlobalStatus.Committed)
  t.deepEqual(await server.exited, { code: 0, signal: null })
})

longTest('a stop does not wait for workers that are still starting', async (t) => {
  // Their code never finishes loading.
  const load = "console.error('loading',process.pid);setInterval(()=>{},1e3);await(new%20Promise(()=>{}))"
  const env = { NODE_OPTIONS: `--import=data:text/javascript,if(process.send){${load}}` }
  const server = new WorkersProcess(t, 2, 'memory:', [], env)
  const loading = () => [...server.stderr.matchAll(/^loading (\d+)\n/gm)].map(([, pid]) => Number(pid))
  await eventually(() => loading().length === 2, 'both workers')
  t.deepEqual(await server.kill('SIGTERM'), { code: 0, signal: null })
  t.is(server.stdout, '')
  t.notRegex(server.stderr, /took too long/)
  await ended(loading())
})
