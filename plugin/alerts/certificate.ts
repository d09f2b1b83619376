// The end of this process's certificate, as a metric and as a fact for the alerts.
import { type Family, gauge } from '../../tc-core/telemetry/metrics.ts'
import type { Facts } from '../problems/rules.ts'
import type { Expiry } from '../security/tls/expiry.ts'

export interface CertificateContext {
  readonly name: string
  readonly families: Family[]
  readonly worker: { readonly number: number }
  readonly security: { readonly tls: { readonly health: Expiry } | null }
}

export function certificateGauge(expires: () => string): Family {
  const help = 'When the certificate of this process expires, in Unix time.'
  return gauge('seata_certificate_expiry_timestamp_seconds', help, () => [
    { labels: {}, value: Date.parse(expires()) / 1000 }
  ])
}

export function watchCertificate({ name, families, worker, security: { tls } }: CertificateContext): () => Facts {
  // Workers share their files, so the first one reports for all.
  if (!tls || worker.number > 1) return () => ({})
  families.push(certificateGauge(() => tls.health.expires))
  return () => {
    const { trouble, expires } = tls.health
    return trouble === null ? {} : { expiring: { name, expires } }
  }
}
