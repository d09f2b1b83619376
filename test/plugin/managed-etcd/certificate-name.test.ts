// The name that a managed etcd requires in certificates.
import { X509Certificate } from 'node:crypto'
import test from 'ava'
import { configure } from '../../../plugin/config/config.ts'
import { commonName, identifiesNodes } from '../../../plugin/managed-etcd/certificate-name.ts'
import { createCertificate } from '../security/tls/certificates.ts'

const named = (...names: string[]) => new X509Certificate(createCertificate({ names }).cert)
const second = (certificate: X509Certificate | null) => [{ host: '10.0.0.2', certificate }]

test('one certificate for all nodes has a common name, also while the others are down', (t) => {
  const all = named('127.0.0.1', 'localhost', '10.0.0.1', '10.0.0.2')
  t.is(commonName(all, '10.0.0.1', second(all)), '10.0.0.1')
  t.is(commonName(all, '10.0.0.1', second(null)), '10.0.0.1')
  const wildcard = named('*.seata.svc')
  t.is(commonName(wildcard, 'n1.seata.svc', [{ host: 'n2.seata.svc', certificate: wildcard }]), 'n1.seata.svc')
})

test('a DNS name is preferred, because a service may run on the machine of a node', (t) => {
  const all = named('localhost', '10.0.0.1', '10.0.0.2', 'seata')
  t.is(commonName(all, '10.0.0.1', second(all)), 'seata')
})

test('a name that another node lacks is never required', (t) => {
  t.is(commonName(named('10.0.0.1', '10.0.0.2'), '10.0.0.1', second(named('10.0.0.2'))), '10.0.0.2')
  t.is(commonName(named('10.0.0.1', 'n1', 'seata'), '10.0.0.1', second(named('10.0.0.2', 'n2', 'seata'))), 'seata')
  t.is(commonName(named('10.0.0.1', 'n1'), '10.0.0.1', second(named('10.0.0.2', 'n2')), 'n1'), null)
  t.is(commonName(named('10.0.0.1', 'n1'), '10.0.0.1', second(null)), null)
  t.is(commonName(named('10.0.0.1', '10.0.0.2', 'n1'), '10.0.0.1', second(null)), '10.0.0.1')
})

test('the name of the last start is kept while the others are down', (t) => {
  t.is(commonName(named('10.0.0.1', 'n1', 'seata'), '10.0.0.1', second(null), 'seata'), 'seata')
})

test('a loopback name is not trusted to keep services out, and is given up when the certificates have a better one', (t) => {
  t.is(commonName(named('10.0.0.1', 'localhost'), '10.0.0.1', second(named('10.0.0.2', 'localhost'))), 'localhost')
  t.deepEqual([identifiesNodes('localhost', '10.0.0.1'), identifiesNodes('localhost', '127.0.0.1')], [false, true])
  const renewed = named('10.0.0.1', 'localhost', 'seata')
  t.is(commonName(renewed, '10.0.0.1', second(named('10.0.0.2', 'localhost', 'seata')), 'localhost'), 'seata')
  t.is(commonName(renewed, '10.0.0.1', second(null), 'localhost'), 'localhost')
})

test('a name without an authority is refused, because it would protect nothing', (t) => {
  t.throws(() => configure({ kv: 'etcd:./data', etcdCertName: 'seata' }, 'node'), {
    message: /needs tlsCert and tlsCa/
  })
})
