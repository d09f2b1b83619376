// Client ids: formatting and parsing are inverse, for every application name and address.
import test from 'ava'
import {
  anyClientOf,
  formatClientId,
  parseClientId,
  providerIn,
  withProvider
} from '../../../tc-core/wire/client-id.ts'

const APPLICATIONS = ['shop', 'team:shop', 'a:b:c', 'cafe', '::', 'shop:', 'shop:[x]', '', 'ünï,code;1', '10.0.0.1:80']
const ADDRESSES = ['10.0.0.1', '2001:db8::1', '::1', 'fe80::1%eth0', '1:2:3:4:5:6:7:8', '']

test('a formatted client id can be parsed', (t) => {
  for (const applicationId of APPLICATIONS) {
    for (const ip of ADDRESSES) {
      // Without an address, the end of a name that ends with a colon is ambiguous; every connection has an address.
      if (ip === '' && applicationId.includes(':')) continue
      const clientId = formatClientId(applicationId, ip, 5000)
      t.deepEqual(parseClientId(clientId), { applicationId, ip }, clientId)
    }
    t.deepEqual(parseClientId(anyClientOf(applicationId)), { applicationId, ip: '' })
  }
})

test('IPv4 addresses are written without brackets, IPv6 addresses with them', (t) => {
  t.is(formatClientId('shop', '10.0.0.1', 5000), 'shop:10.0.0.1:5000')
  t.is(formatClientId('shop', '2001:db8::1', 5000), 'shop:[2001:db8::1]:5000')
})

test('IPv6 addresses without brackets, as earlier versions logged them, are found', (t) => {
  t.deepEqual(parseClientId('shop:2001:db8::1:5000'), { applicationId: 'shop', ip: '2001:db8::1' })
  t.deepEqual(parseClientId('shop:::1:5000'), { applicationId: 'shop', ip: '::1' })
  t.deepEqual(parseClientId('shop:1:2:3:4:5:6:7:8:5000'), { applicationId: 'shop', ip: '1:2:3:4:5:6:7:8' })
  t.deepEqual(parseClientId('team:shop:2001:db8::1:5000'), { applicationId: 'team:shop', ip: '2001:db8::1' })
  t.deepEqual(parseClientId('shop:localhost:5000'), { applicationId: 'shop', ip: 'localhost' })
})

test('text that is not a client id is taken for an application id', (t) => {
  t.deepEqual(parseClientId('shop'), { applicationId: 'shop', ip: '' })
  t.deepEqual(parseClientId(''), { applicationId: '', ip: '' })
  t.deepEqual(parseClientId(':5'), { applicationId: '', ip: '' })
})

test('a client id can carry any provider, and still names its own application and address', (t) => {
  const names = [...APPLICATIONS.filter(Boolean), 'a>b', '100%3A', ':[']
  for (const applicationId of names) {
    for (const ip of ADDRESSES.filter(Boolean)) {
      const caller = formatClientId(applicationId, ip, 5000)
      t.deepEqual([providerIn(caller), providerIn(anyClientOf(applicationId))], [null, null])
      for (const provider of [...names, null]) {
        t.deepEqual(providerIn(withProvider(caller, provider)), { caller, provider })
        t.deepEqual(parseClientId(withProvider(caller, provider)), { applicationId, ip })
      }
    }
  }
})
