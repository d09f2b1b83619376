// The commands of an operator, when the process that is asked cannot carry them out.

import test from 'ava'
import Fastify from 'fastify'
import { startApp } from '../../../support/app.ts'
import { runCommand } from '../../../support/command.ts'

test('a process that does not know how to confirm an upgrade is named', async (t) => {
  const { app } = await startApp(t)
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  await t.throwsAsync(runCommand(['confirm-upgrade', '--at', new URL(url).host], {}), {
    message: `${url} is a single process, and not a cluster. To see its state, use status`
  })
})

test('the command cluster says that a single process is no cluster', async (t) => {
  const { app } = await startApp(t)
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  await t.throwsAsync(runCommand(['cluster', '--at', new URL(url).host], {}), {
    message: `${url} is a single process, and not a cluster. To see its state, use status`
  })
})

test('while a cluster is being upgraded, a gateway passes the command on to a node that knows it', async (t) => {
  const gateway = Fastify()
  t.teardown(() => gateway.close())
  const nodes = ['old', 'new'].map((node) => ({ node, up: true }))
  gateway.get('/health/detail', async () => ({ nodes }))
  gateway.get('/nodes/new/cluster/events', async () => ({ items: [] }))
  const url = await gateway.listen({ host: '127.0.0.1', port: 0 })
  t.deepEqual(await runCommand(['cluster', 'events', '--json', '--at', new URL(url).host], {}), ['{"items":[]}'])
  nodes.pop()
  await t.throwsAsync(runCommand(['cluster', 'events', '--at', new URL(url).host], {}), {
    message: `${url}/nodes/old cannot show the cluster: it is not a node of a cluster, or its version is too old`
  })
})
