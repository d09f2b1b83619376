// Names with stars, lists of resource ids, and networks, as they are written in the rules for clients.
import test from 'ava'
import { anyOf, notAllowed, pattern, resourcePattern } from '../../../../plugin/security/clients/names.ts'
import { Networks } from '../../../../plugin/security/clients/networks.ts'
import { stopwatch } from '../../../support/measuring.ts'

test('a star stands for any characters, and everything else for itself', (t) => {
  const fits = (written: string, text: string) => pattern(written)(text)
  for (const [written, text] of [
    ['orders', 'orders'],
    ['*', ''],
    ['*', 'a\nb'],
    ['orders-*', 'orders-'],
    ['*-db', 'a-db-db'],
    ['a*b*c', 'abbc'],
    ['a**c', 'ac'],
    ['*ab*ab*', 'xabab'],
    ['(a|b)+', '(a|b)+']
  ])
    t.true(fits(written!, text!), `${written} ${text}`)
  for (const [written, text] of [
    ['orders', 'Orders'],
    ['orders', 'orders2'],
    ['orders', ''],
    ['orders-*', 'orders'],
    ['ab*ba', 'aba'],
    ['a*b*c', 'acb'],
    ['*ab*ab*', 'xabb'],
    ['.*', 'x']
  ])
    t.false(fits(written!, text!), `${written} ${text}`)
  t.true(anyOf(undefined)('x'))
  t.false(anyOf(['a', 'b*'])('x'))
})

test('a pattern with many stars takes no time that grows out of proportion', (t) => {
  const within = stopwatch(t)
  t.false(pattern('*a'.repeat(500))(`${'a'.repeat(30_000)}b`))
  const patterns = ['a*', '*a', 'a*,*a'].map(resourcePattern)
  t.is(notAllowed(patterns, `${'a,'.repeat(10_000)}b`), 'b')
  within(2_000)
})

test('of a list of resource ids, each one has to be allowed; an id may contain commas', (t) => {
  const allowed = ['jdbc:mysql://orders-*', 'jdbc:mysql:loadbalance://a:1,b:2/*', 'debit'].map(resourcePattern)
  for (const ids of [
    '',
    'debit',
    'debit,jdbc:mysql://orders-1/db',
    'jdbc:mysql:loadbalance://a:1,b:2/db',
    'debit,jdbc:mysql:loadbalance://a:1,b:2/db,debit'
  ])
    t.is(notAllowed(allowed, ids), undefined, ids)
  for (const [ids, foreign] of [
    ['credit', 'credit'],
    ['jdbc:mysql://orders-1/db,jdbc:mysql://pay/db', 'jdbc:mysql://pay/db'],
    ['jdbc:mysql:loadbalance://a:1', 'jdbc:mysql:loadbalance://a:1'],
    ['jdbc:mysql:loadbalance://a:1,c:2/db', 'jdbc:mysql:loadbalance://a:1'],
    ['b:2/db', 'b:2/db']
  ])
    t.is(notAllowed(allowed, ids!), foreign, ids)
  t.is(notAllowed([resourcePattern(',')], 'debit'), 'debit')
})

test('networks of IPv4 and IPv6; IPv4 in the form of IPv6 is IPv4', (t) => {
  const networks = new Networks(['10.1.0.0/16', '192.168.1.5', 'fd00::/8', '::ffff:172.16.0.1', '::1'])
  const inside = ['10.1.2.3', '::ffff:10.1.2.3', '192.168.1.5', 'fd12::1', 'FD12::1%eth0', '172.16.0.1', '::1']
  for (const address of inside) t.true(networks.has(address), address)
  for (const address of ['10.2.0.1', '192.168.1.6', 'fe80::1', '', 'localhost', '::', '127.0.0.1'])
    t.false(networks.has(address), address)
  t.true(new Networks(['0.0.0.0/0']).has('8.8.8.8'))
  for (const wrong of ['10.1.0.0/33', '10.1', 'host', '', '/8', '10.0.0.0/', '::1/129', '10.0.0.0/8/8', ' 10.0.0.1'])
    t.throws(() => new Networks([wrong]), { message: /is not an address or a network/ }, wrong)
})
