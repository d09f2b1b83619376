// Reads the size at which a member of etcd refuses writes. Before version 3.6, only its metrics tell it.
import { get } from 'node:http'
import { get as getSecurely } from 'node:https'
import { createInterface } from 'node:readline'
import { readTlsFiles, type TlsFiles } from '../common/tls-files.ts'

const QUOTA = /^etcd_server_quota_backend_bytes (\S+)$/

/** Resolves with null if the member has no quota, or does not tell it within `ms`. */
export function readQuota(address: string, tls: TlsFiles | null, ms: number): Promise<number | null> {
  return new Promise<number | null>((resolve, reject) => {
    const options = { agent: false, signal: AbortSignal.timeout(ms) }
    const request = tls
      ? getSecurely(`https://${address}/metrics`, { ...options, ...readTlsFiles(tls) })
      : get(`http://${address}/metrics`, options)
    request.on('error', reject).on('response', (response) => {
      const lines = createInterface(response).on('error', reject)
      lines.on('close', () => resolve(null))
      lines.on('line', (line) => {
        const bytes = Number(QUOTA.exec(line)?.[1])
        if (bytes > 0) resolve(Math.round(bytes))
      })
    })
  }).catch(() => null)
}
