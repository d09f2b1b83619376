// A node dials another one by its name and address. If a third one listens there, it must not notice.

import test from 'ava'
import { type Runtime, systemRuntime } from '../../../tc-core/base/runtime.ts'
import { DialledLink } from '../../../tc-core/link/link-dial.ts'
import { LinkRole } from '../../../tc-core/link/link-frames.ts'
import { LinkServer } from '../../../tc-core/link/link-server.ts'
import { Protocol } from '../../../tc-core/link/protocol.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'
import { recordingLog } from '../../support/log.ts'

/** Node n2 dials `name` at the address of node n1. */
async function dial(t: TestContext, name: string, key: string) {
  const own = { cluster: 'test', key, protocol: new Protocol() }
  const log = recordingLog()
  const introduced: string[] = []
  const server = new LinkServer({
    ...{ ...own, name: 'n1', writer: 1n, logger: log, runtime: systemRuntime, isMember: () => false },
    gateway: () => ({ frame() {}, closed() {} }),
    node: (_connection, hello) => {
      introduced.push(hello.name)
      return { frame() {}, closed() {} }
    }
  })
  const { port } = await server.listen('127.0.0.1', 0)
  let dials = 0
  const connect: Runtime['connect'] = (address) => {
    dials++
    return systemRuntime.connect(address)
  }
  const foreign: string[] = []
  const identity = { ...own, role: LinkRole.Node, name: 'n2', writer: 2n }
  const handler = {
    up() {},
    frame() {},
    down() {},
    refused() {},
    foreign: (reason: string) => void foreign.push(reason)
  }
  const link = new DialledLink(`127.0.0.1:${port}`, identity, { ...systemRuntime, connect }, handler, name)
  t.teardown(() => {
    link.close()
    server.close()
  })
  return { link, log, introduced, foreign, dials: () => dials }
}

for (const key of ['', 'a secret']) {
  const links = key === '' ? 'links without a key' : 'links with a key'
  test(`${links}: the right node is introduced once`, async (t) => {
    const { link, introduced, foreign } = await dial(t, 'n1', key)
    await eventually(() => link.isUp && introduced.length > 0)
    t.deepEqual(introduced, ['n2'])
    t.deepEqual(foreign, [])
  })

  test(`${links}: another node is dialled again and again without noticing, and the reason is reported once`, async (t) => {
    const { link, log, introduced, foreign, dials } = await dial(t, 'n3', key)
    await eventually(() => dials() === 4)
    t.false(link.isUp)
    t.deepEqual(introduced, [])
    t.deepEqual(foreign, ['node n1 listens there'])
    t.deepEqual(log.lines, [])
  })
}
