// The five kinds of URL with a login, as a checkout reads them. Each reader throws if it refuses the URL.
import { join } from 'node:path'

/** Any file that exists, and has an `@` in its path. */
const FILE = join(import.meta.dirname, '../../node_modules/@types/node/LICENSE')

export async function urlReadersOf(root = join(import.meta.dirname, '../..')) {
  const load = (path: string) => import(join(root, path))
  const { readEtcdUrl } = await load('tc-core/storage/etcd/address.ts')
  const { parseRedisUrl } = await load('tc-core/storage/redis/url.ts')
  const { parseSqlUrl } = await load('tc-core/storage/sql/url.ts')
  const { parseRegistryUrl } = await load('gateway/discovery/registry/url.ts')
  const { parseJavaUrl } = await load('gateway/java/java-url.ts')
  function readJava(url: string) {
    const read = parseJavaUrl(url)
    if (typeof read === 'string') throw new Error(read)
    return read
  }
  return [
    { scheme: 'etcds', path: '', query: `?ca=${FILE}`, read: readEtcdUrl },
    { scheme: 'rediss', path: '/0', query: `?ca=${FILE}`, read: parseRedisUrl },
    { scheme: 'mysql', path: '/db', query: '?app=a@b', read: (url: string) => parseSqlUrl(url, 3306) },
    { scheme: 'nacos', path: '/nacos', query: '?group=a@b', read: (url: string) => parseRegistryUrl(url)[0] },
    { scheme: 'java:db', path: '', query: '?groups=a@b', read: readJava }
  ]
}

export const passwordOf = (read: any): string | undefined => (read.login ?? read).password
