// The URLs of registries: what they mean, and that a wrong one is refused without quoting a password.
import test from 'ava'
import { parseRegistryUrl } from '../../../../gateway/discovery/registry/url.ts'

test('a short URL has the defaults that clients have', (t) => {
  t.deepEqual(parseRegistryUrl('nacos://10.0.0.1'), [
    {
      kind: 'nacos',
      shown: 'nacos://10.0.0.1:8848',
      servers: [{ host: '10.0.0.1', port: 8848 }],
      tls: false,
      username: '',
      password: '',
      path: 'nacos',
      options: {
        namespace: '',
        group: 'SEATA_GROUP',
        application: 'seata-server',
        cluster: 'default',
        fallbackPath: ''
      }
    }
  ])
})

test('several servers, IPv6, a path, TLS and options', (t) => {
  const url = 'NACOS://[2001:db8::1]:8849,nacos-1.example,n2:1/a/b/?tls=true&cluster=sh_1&group=A%26B+C&namespace='
  t.like(parseRegistryUrl(url)[0], {
    shown: 'nacos://[2001:db8::1]:8849,nacos-1.example:8848,n2:1/a/b?group=A%26B%2BC&cluster=sh_1',
    servers: [
      { host: '2001:db8::1', port: 8849 },
      { host: 'nacos-1.example', port: 8848 },
      { host: 'n2', port: 1 }
    ],
    tls: true,
    path: 'a/b',
    options: { cluster: 'sh_1', group: 'A&B+C', namespace: '', application: 'seata-server', fallbackPath: '' }
  })
  t.is(parseRegistryUrl('nacos://h/')[0]?.path, '', 'a server without a path')
})

test('a password may contain every character, and need not be encoded where it is clear', (t) => {
  const password = '@/%+:?#&= ,;[]"\\äλ'
  const encoded = parseRegistryUrl(`nacos://na%3Acos:${encodeURIComponent(password)}@h`)[0]
  t.like(encoded, { username: 'na:cos', password, shown: 'nacos://h:8848' })
  t.like(parseRegistryUrl('nacos://u:a@b/c+d:e@h:1?cluster=x')[0], { username: 'u', password: 'a@b/c+d:e' })
  t.is(parseRegistryUrl('nacos://h?cluster=a@b')[0]?.username, '')
})

test('what is shown tells registries apart, without secrets', (t) => {
  const shown = (url: string) => parseRegistryUrl(url)[0]?.shown
  t.is(shown('nacos://u:secret@h?group=SEATA_GROUP'), 'nacos://h:8848')
  t.is(shown('nacos://u:secret@h?group=DEFAULT_GROUP'), 'nacos://h:8848?group=DEFAULT_GROUP')
  t.is(shown('consul://h?token=secret&cluster=c1'), 'consul://h:8500?cluster=c1')
  t.is(shown('redis://:secret@h/3'), 'redis://h:6379/3')
})

const WRONG: readonly (readonly [url: string, why: RegExp])[] = [
  ['', /^a URL has to begin with /],
  ['h:8848', /^a URL has to begin with /],
  ['constructor://h', /^a URL has to begin with /],
  ['nacos:h', /form nacos:\/\/\[USER:PASSWORD@\]HOST:8848,HOST:8848,…\/nacos\?cluster=default/],
  ['nacos://', /must have the form/],
  ['nacos://h#x', /must have the form/],
  ['nacos://u:sec@x?sec=y@h', /unclear where its password ends/],
  ['nacos://secret@h', /must have USER:PASSWORD before the @/],
  ['nacos://:secret@h', /must have USER:PASSWORD before the @/],
  ['nacos://u:@h', /must have USER:PASSWORD before the @/],
  ['nacos://h:0', /server that is not HOST:PORT/],
  ['nacos://h:65536', /server that is not HOST:PORT/],
  ['nacos://h,,g', /server that is not HOST:PORT/],
  ['nacos://h?secret=x', /unknown option; it can have namespace, group, application, cluster, fallbackPath or tls$/],
  ['nacos://h?tls=yes', /true or false as tls/]
]

for (const [url, why] of WRONG) {
  test(`refuses "${url}"`, (t) => {
    const { message } = t.throws(() => parseRegistryUrl(url))
    t.regex(message, why)
    t.notRegex(message, /sec/)
  })
}
