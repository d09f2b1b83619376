// A login or encryption of Seata's server is never dropped without a warning.
import test from 'ava'
import { readText } from './read.ts'

const TLS = ['--tls-cert', 'cert.pem']

const CASES: readonly (readonly [text: string, args: readonly string[], warning: RegExp | null])[] = [
  ['console.user.password=secret', [], /^console\.user\.password .* open without a login: .* option access$/],
  ['spring.security.user.name=a', [], /^spring\.security\.user\.name .* open without a login/],
  ['console.user.username=a', ['--access', 'access.yml'], null],
  ['server.ssl.key-store=a.jks', [], /^server\.ssl\.key-store .* not encrypted: set the options tlsCert/],
  ['server.ssl.key-store=a.jks\nserver.ssl.enabled=false', [], null],
  ['server.ssl.enabled=true', TLS, /^server\.ssl\.enabled .* plain connections are accepted too/],
  ['server.ssl.enabled=true', [...TLS, '--tls', 'required'], null],
  ['seata.server.raft.ssl.enabled=true', [], /^seata\.server\.raft\.ssl\.enabled .* not encrypted/],
  ['seata.server.raft.ssl.client.keystore.path=a', [], null],
  ['registry.type=nacos\nregistry.nacos.accessKey=a', [], /^registry\.nacos\.accessKey .* without a login/],
  ['registry.nacos.accessKey=a', [], null]
]

test('each is a warning until our own options replace it', (t) => {
  for (const [text, args, warning] of CASES) {
    const { warnings } = readText(t, text, { args: ['--host', '::', ...args] })
    t.is(warnings.length, warning ? 1 : 0, text)
    if (warning) t.regex(warnings[0]!, warning)
  }
})
