// Finds database URLs that seem to ask for TLS, but protect less than their reader would think.
import { parseSqlUrl, type TlsMode } from '../../tc-core/storage/sql/url.ts'
import type { Config } from './config.ts'
import { urlsOf } from './options/values.ts'

const WEAKNESS: Partial<Record<TlsMode, string>> = {
  disable: 'is in clear text',
  prefer: 'does not check the certificate, and is in clear text if the database offers no TLS',
  require: 'does not check the certificate'
}

export function weakTlsWarnings({ kv = '', stores = '' }: Partial<Pick<Config, 'kv' | 'stores'>>): string[] {
  const urls = [kv, ...urlsOf(stores)].filter((url) => /[?&]useSSL=(true|yes|1)(&|$)/i.test(url))
  return urls.flatMap((url) => {
    try {
      const { shown, tlsMode } = parseSqlUrl(url, 1)
      const weakness = WEAKNESS[tlsMode]
      return weakness
        ? `despite useSSL=true, the connection to ${shown} ${weakness}: write sslMode=VERIFY_IDENTITY`
        : []
    } catch {
      // Opening the store reports the mistake.
      return []
    }
  })
}
