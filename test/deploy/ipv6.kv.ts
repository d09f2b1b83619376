// Machines and pods that have only IPv6.
import { execFile, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test, { type ExecutionContext } from 'ava'
import { reachable } from '../../tc-core/base/address.ts'
import { longTest } from '../support/long-test.ts'
import { skipUnless, withPrograms } from '../support/skip.ts'

const NETWORK = [
  'link add name v0 type veth peer name v1',
  '-6 address add fd00::1/64 dev v0 nodad',
  ...['lo', 'v0', 'v1'].map((name) => `link set ${name} up`)
]
  .map((line) => `ip ${line}`)
  .join(' && ')

test('others are told an IPv6 address only if it is listened on, and IPv4 leads nowhere', (t) => {
  const loopback = { address: '127.0.0.1', family: 'IPv4', internal: true }
  const on = (listens: string, ...all: string[]) =>
    reachable(listens, () => ({ all: [loopback, ...all.map((address) => ({ address }))] }) as never)
  t.is(on('::', 'fe80::1', '169.254.172.2', 'fd00::1'), 'fd00::1')
  t.is(on('::', 'fd00::1', '10.0.0.1'), '10.0.0.1')
  t.is(on('0.0.0.0', 'fd00::1'), '127.0.0.1')
  t.is(on('::', 'fe80::1'), '127.0.0.1')
})

const hasNamespaces = spawnSync('unshare', ['-rn', 'sh', '-c', NETWORK]).status === 0
const declare = skipUnless(hasNamespaces, 'needs network namespaces', withPrograms(['helm'], longTest))

declare("the chart's cluster works in a private network without IPv4", async (t: ExecutionContext) => {
  const program = [process.execPath, join(import.meta.dirname, 'ipv6-cluster.ts')]
  const { stdout } = await promisify(execFile)('unshare', [
    '-rn',
    'sh',
    '-c',
    `${NETWORK} && exec "$0" "$1"`,
    ...program
  ])
  const { xid, addresses, discovered } = JSON.parse(stdout)
  t.regex(xid, /^fd00::1:\d+:\d+$/)
  t.deepEqual(
    addresses.map((address: string) => address.replace(/:\d+$/, '')),
    Array(3).fill('[fd00::1]')
  )
  t.deepEqual(discovered, Array(3).fill('fd00::1'), 'both gateways, and the entry for their Service')
})
