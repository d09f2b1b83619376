// When the certificates that this process uses expire, as a metric and as a fact for the alerts.
import { type Family, gauge } from '../../tc-core/telemetry/metrics.ts'
import type { Facts } from '../problems/rules.ts'
import type { Expiry } from '../security/tls/expiry.ts'
import { type CertificateOptions, certificateFilesOf } from './certificate-files.ts'

export interface CertificateContext {
  readonly name: string
  readonly config: CertificateOptions
  readonly families: Family[]
  readonly worker: { readonly number: number; readonly kv?: string | undefined }
  readonly security: { readonly tls: { readonly health: Expiry } | null }
}

export function certificateGauge(expires: () => number): Family {
  const help = 'When the first of the certificates that this process uses expires, in Unix time.'
  return gauge('seata_certificate_expiry_timestamp_seconds', help, () =>
    [expires()].filter(Number.isFinite).map((ms) => ({ labels: {}, value: ms / 1000 }))
  )
}

export function watchCertificate({
  name,
  config,
  families,
  worker,
  security: { tls }
}: CertificateContext): () => Facts {
  const files = certificateFilesOf({ ...config, ...(worker.kv && { kv: worker.kv }) })
  // Check the certificate in use, not its file: the old certificate stays in use if a new file is refused.
  if (tls)
    files.unshift({
      name: `${config.tlsCert} (tlsCert)`,
      expires: () => Date.parse(tls.health.expires),
      needsRenewal: () => tls.health.trouble !== null
    })
  // Workers share their files, so the first one reports for all.
  if (files.length === 0 || worker.number > 1) return () => ({})
  const ends = (some = files) =>
    some.map((file) => ({ file: file.name, at: file.expires() })).sort((a, b) => a.at - b.at)
  families.push(certificateGauge(() => ends()[0]!.at))
  return () => {
    const [first, ...others] = ends(files.filter((file) => file.needsRenewal()))
    if (!first) return {}
    const expires = new Date(first.at).toISOString()
    return { expiring: { name, file: first.file, expires, others: others.map(({ file }) => file).join(', ') } }
  }
}
