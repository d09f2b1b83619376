// Reads a metric of a member of etcd. Before version 3.6 its status lacks the quota, and some versions tell their
// status only to root.
import { get } from 'node:http'
import { get as getSecurely } from 'node:https'
import { createInterface } from 'node:readline'
import { readTlsFiles, type TlsFiles } from '../common/tls-files.ts'

export const QUOTA = 'etcd_server_quota_backend_bytes'
export const SIZE = 'etcd_mvcc_db_total_size_in_bytes'

/** Resolves with null if the value is not positive, or the member does not tell it within `ms`. */
export function readMetric(name: string, address: string, tls: TlsFiles | null, ms: number): Promise<number | null> {
  return new Promise<number | null>((resolve, reject) => {
    const options = { agent: false, signal: AbortSignal.timeout(ms) }
    const request = tls
      ? getSecurely(`https://${address}/metrics`, { ...options, ...readTlsFiles(tls) })
      : get(`http://${address}/metrics`, options)
    request.on('error', reject).on('response', (response) => {
      const lines = createInterface(response).on('error', reject)
      lines.on('close', () => resolve(null))
      lines.on('line', (line) => {
        const bytes = line.startsWith(`${name} `) ? Number(line.slice(name.length)) : 0
        if (bytes > 0) resolve(Math.round(bytes))
      })
    })
  }).catch(() => null)
}
