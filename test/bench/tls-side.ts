// One process whose clients encrypt their connections.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { makeDir, ours, type Side } from './servers.ts'

export function encrypted(root: string, kv: string | undefined): Side {
  const { cert, key } = createCertificate({})
  const file = join(makeDir(root, 'tls'), 'server.pem')
  writeFileSync(file, cert + key)
  const what = 'TLS 1.3. The load program encrypts as well, on the same cores'
  const side = ours(root, { kv, name: 'TLS', options: ['--tls-cert', file], what })
  return { ...side, start: async () => ({ ...(await side.start()), tlsCa: file }) }
}
