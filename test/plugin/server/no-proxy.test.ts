// The spellings of NO_PROXY. Nothing is sent; test/plugin/server/proxy.process.ts does that.
import test from 'ava'
import { proxyFor } from '../../../tc-core/base/proxy.ts'

const PROXIES = { HTTP_PROXY: 'http://plain.example', HTTPS_PROXY: 'http://secure.example' }

/** An entry, a URL that it includes, and one that it does not. */
const ENTRIES = [
  ['example.com', 'http://a.b.example.com', 'http://notexample.com'],
  ['.Example.COM', 'http://EXAMPLE.com', 'http://example.com.cn'],
  ['*.example.com', 'http://me:pw@a.example.com', 'http://example.com@other.example'],
  ['example.com:443', 'https://a.example.com', 'http://a.example.com'],
  ['*:8848', 'http://nacos:8848', 'http://nacos'],
  ['10.0.0.7', 'http://10.0.0.7:8848', 'http://110.0.0.7'],
  ['10.0.0.0/8', 'http://10.200.3.4', 'http://11.0.0.1'],
  ['10.0.0.1-10.0.0.9', 'http://10.0.0.9', 'http://10.0.0.10'],
  ['::1', 'http://[::1]:8500', 'http://[::2]'],
  ['[0::1]:8500', 'http://[::1]:8500', 'http://[::1]'],
  ['fd00::/8', 'http://[fd12::1]', 'http://10.0.0.1'],
  ['my-host', 'http://my-host', 'http://10.0.0.1']
] as const

test('each entry includes its own hosts and no others, also beside malformed ones', (t) => {
  for (const [entry, direct, proxied] of ENTRIES) {
    const env = { ...PROXIES, NO_PROXY: `10.0.0.0/99,, 10.0.0.0/ ${entry} ,10.0.0.9-x,` }
    t.is(proxyFor(new URL(direct), env), '', direct)
    t.is(proxyFor(new URL(proxied), env), PROXIES.HTTP_PROXY, proxied)
  }
})

test('the scheme chooses the proxy, and variables in lower case come first', (t) => {
  const url = new URL('https://example.com')
  t.is(proxyFor(url, PROXIES), PROXIES.HTTPS_PROXY)
  t.is(proxyFor(url, { ...PROXIES, NO_PROXY: '*' }), '')
  t.is(proxyFor(url, { ...PROXIES, NO_PROXY: '*', no_proxy: 'a', https_proxy: 'http://lower' }), 'http://lower')
})
