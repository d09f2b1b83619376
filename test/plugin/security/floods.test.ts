// One caller that is refused again and again can neither hide others in the audit log, nor fill the log.
import { once } from 'node:events'
import { connect } from 'node:net'
import test from 'ava'
import {
  MAX_KINDS,
  MAX_OF_ADDRESS,
  MAX_OF_CALLER,
  MAX_SUBJECTS,
  Refusals
} from '../../../plugin/security/audit/refusals.ts'
import type { AuditRecord } from '../../../tc-core/base/audit.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { LinkServer } from '../../../tc-core/link/link-server.ts'
import { Protocol } from '../../../tc-core/link/protocol.ts'
import { TestClock } from '../../support/clock.ts'
import { recordingLog } from '../../support/log.ts'

const REFUSED: AuditRecord = {
  result: 'refused',
  action: 'GET /a',
  subject: '',
  who: '',
  from: '10.0.0.7:1',
  reason: 'no'
}

const FLOODS: readonly [what: string, places: number, vary: (n: number) => Partial<AuditRecord>][] = [
  ['X-Forwarded-For', MAX_SUBJECTS, (n) => ({ from: `10.0.0.7:1 for ${n}` })],
  ['the path', MAX_OF_CALLER, (n) => ({ action: `GET /${n}` })],
  ['the reason', MAX_OF_CALLER, (n) => ({ action: 'link', reason: `it belongs to cluster ${n}` })],
  ['its name', MAX_OF_ADDRESS, (n) => ({ action: 'register', who: `app ${n}` })],
  ['its IPv6 address', MAX_SUBJECTS, (n) => ({ from: `[fd00:1:2:3::${n}]:1` })]
]

for (const [what, places, vary] of FLOODS)
  test(`limit: a caller that changes ${what} hides nobody, not even at the same address`, (t) => {
    const refusals = new Refusals()
    const held = Array.from({ length: 2 * MAX_KINDS }, (_, n) => refusals.holds({ ...REFUSED, ...vary(n) }))
    // One more line stands for all further ones.
    t.is(held.filter((is) => !is).length, places + 1)
    for (const other of [{ who: 'vera' }, { action: 'login' }, { from: '10.0.0.8:1' }])
      t.false(refusals.holds({ ...REFUSED, ...other }), JSON.stringify(other))
    t.like(refusals.take(), [{ times: 2 * MAX_KINDS - places - 1 }])
  })

test('limit: refused links write one warning a second, which counts the others', async (t) => {
  const logger = recordingLog()
  const clock = new TestClock()
  const unexpected = () => t.fail('a link is up') as never
  const server = new LinkServer({
    ...{ cluster: 'default', name: 'n1', writer: 1n, key: 'a key', protocol: new Protocol(), logger },
    ...{ runtime: { ...systemRuntime, steady: clock.steady }, gateway: unexpected, node: unexpected },
    isMember: () => false
  })
  t.teardown(() => server.close())
  const { port } = await server.listen('127.0.0.1', 0)
  const refused = async () => {
    const socket = connect(port, '127.0.0.1').resume()
    socket.write('GET / HTTP/1.1\r\n\r\n')
    await once(socket, 'close')
  }
  for (let i = 0; i < 10; i++) await refused()
  clock.pass(1_000)
  await refused()
  t.deepEqual(
    logger.lines.map(({ fields }) => fields!.held),
    [0, 9]
  )
})
