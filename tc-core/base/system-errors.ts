// Classifies the errors of the file system and of TLS, which are the same for all engines.
import type { StoreFailureKind } from './store-failure.ts'

/** OpenSSL's codes for a certificate that we refuse, and for the alerts with which a server refuses ours. */
const OF_CERTIFICATES = /CERT|SIGNATURE|(UNKNOWN|INVALID)_CA$|INVALID_PURPOSE|ALERT_DECRYPT_ERROR|^ERR_OSSL_(X509|PEM)/

export function kindOfSystemCode(code: unknown): StoreFailureKind | undefined {
  if (code === 'ENOSPC' || code === 'EDQUOT') return 'full'
  if (code === 'EROFS') return 'read-only'
  return OF_CERTIFICATES.test(String(code)) ? 'certificate' : undefined
}
