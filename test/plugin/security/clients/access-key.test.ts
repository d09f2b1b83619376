// The signatures of Java's TMs: the test vectors were made by Seata's own client.
import test from 'ava'
import { MAX_CLOCK_DIFFERENCE_MS, readSigned, refuteSignature } from '../../../../plugin/security/clients/access-key.ts'
import { sign } from '../../../../tc-core/wire/signature.ts'

const GROUP = 'default_tx_group'
const NOW = 1_700_000_000_000
const SECRET = 'my-secret'
const DIGEST = 'j1k0DFfXhr4gO+g8Mntdy0hE6j6UygcGVQ4gtqEspYQ='
const key = { secret: SECRET, anyAddress: false }

const extraData = (changes: Record<string, string | undefined> = {}) =>
  Object.entries({
    ...{ ak: 'shop', digest: DIGEST, timestamp: String(NOW), authVersion: 'V4', vgroup: GROUP, ip: '10.0.0.7' },
    ...changes
  })
    .map(([name, value]) => (value === undefined ? '' : `${name}=${value}\n`))
    .join('')

const refute = (changes: Record<string, string | undefined>, address = '10.0.0.7', now = NOW, group = GROUP) =>
  refuteSignature(key, readSigned(extraData(changes)), group, address, now)

test('a signature is the one that the Java client makes', (t) => {
  t.is(sign(SECRET, GROUP, '10.0.0.7', String(NOW)).toString('base64'), DIGEST)
  t.is(
    sign('mySecret', GROUP, '192.168.1.20', String(NOW)).toString('base64'),
    'VJgBXrkAmEudx5Mb15lbVT2FxbN6M7z3GW2TC2CLG1A='
  )
})

test('a signature holds for its secret, group, address and time', (t) => {
  t.is(refute({}), null)
  t.is(refute({}, '::ffff:10.0.0.7'), null)
  t.regex(refute({ digest: 'AAAA' })!, /signature is wrong/)
  t.regex(refute({ digest: undefined })!, /signature is wrong/)
  t.regex(refute({}, '10.0.0.7', NOW, 'other_group')!, /signature is wrong/)
  t.regex(refute({ ip: '10.0.0.8' }, '10.0.0.8')!, /signature is wrong/)
  t.regex(refute({ timestamp: String(NOW + 1) })!, /signature is wrong/)
  t.regex(refute({}, '10.0.0.8')!, /for the address 10\.0\.0\.7/)
  t.regex(refute({}, '127.0.0.1')!, /for the address 10\.0\.0\.7/)
  t.is(refuteSignature({ ...key, anyAddress: true }, readSigned(extraData()), GROUP, '10.0.0.8', NOW), null)
})

test('limit: the difference of the clocks', (t) => {
  for (const sign of [1, -1]) {
    t.is(refute({}, '10.0.0.7', NOW + sign * MAX_CLOCK_DIFFERENCE_MS), null)
    t.regex(refute({}, '10.0.0.7', NOW + sign * (MAX_CLOCK_DIFFERENCE_MS + 1))!, /too old, or the clocks differ/)
  }
  for (const timestamp of ['', 'x', 'NaN', '-1', '9'.repeat(400), undefined])
    t.regex(refute({ timestamp })!, /too old, or the clocks differ/, timestamp)
})

test('clients that do not sign are told so', (t) => {
  // Seata 1.4.2 sends the text that later versions sign.
  t.regex(refute({ digest: `${GROUP},10.0.0.7,${NOW}`, authVersion: undefined })!, /does not sign/)
  for (const text of ['', '\n', '=', '=\n=', 'ak', '__proto__=x\n', 'ak=a=b\n'])
    t.regex(refuteSignature(key, readSigned(text), GROUP, '10.0.0.7', NOW)!, /does not sign/, text)
})

test('a signature for the loopback address is of no use from another machine', (t) => {
  const local = { ip: '127.0.0.1', digest: sign(SECRET, GROUP, '127.0.0.1', String(NOW)).toString('base64') }
  t.deepEqual([refute(local, '::1'), refute(local)], [null, 'the signature is for the address 127.0.0.1'])
})
