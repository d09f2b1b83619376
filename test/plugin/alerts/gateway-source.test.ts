// A gateway that reaches no node reports that, unless an earlier one does.
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import { GatewaySource } from '../../../plugin/alerts/gateway-source.ts'
import { TestClock } from '../../support/clock.ts'
import { eventually } from '../../support/eventually.ts'

const link = (up: boolean) => ({ node: 'n1', address: 'a:1', up, through: null, leads: [] })

test('the first gateway reports that no node can be reached, and whoever has told it goes on', async (t) => {
  const clock = new TestClock()
  let status = 503
  let asked = 0
  const server = createServer((_request, response) => response.writeHead(status).end(() => asked++))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  let links = [link(true), link(false)]
  const others = () => [
    { name: 'g1', url, key: '' },
    { name: 'g0', url: 'not a URL', key: '' }
  ]
  const one = new GatewaySource({ name: 'g2', nodes: () => links, others, clock })
  const isReported = () => {
    clock.pass(500)
    return one.observe().findings.length > 0
  }
  t.false(isReported(), 'one node is enough')
  links = [link(false), link(false)]
  await eventually(() => !isReported(), 'g1 reporting it')
  // That one reaches the nodes, so it does not report anything.
  status = 200
  await eventually(isReported, 'this gateway reporting it')
  one.share([{ kind: 'no-nodes', subjects: [], age: 1 }])
  status = 503
  const before = asked
  await eventually(() => t.true(isReported(), 'people would be told that it is over') && asked > before + 2)
  links = [link(true)]
  t.false(isReported())
})

test('a gateway that has just started waits for the first node', (t) => {
  const one = new GatewaySource({ name: 'g2', nodes: () => [link(false)], others: () => [] })
  t.deepEqual(one.observe().findings, [])
})
