// Clients without encryption of their own, at a coordinator that accepts only known certificates: stunnel beside them encrypts for them.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { blocksOf } from '../docs/markdown.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { PATIENCE_MS } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'
import { startCoordinator } from './coordinator.ts'
import type { GoClient } from './go-client.ts'
import type { JavaClient } from './java-client.ts'
import { accepts, awaitReady, findTool } from './processes.ts'
import { allBut, SETTING_SCENARIOS } from './rounds.ts'
import { BEGUN, type Stage } from './stage.ts'

/** Runs those clients that could be built. */
export async function runTunnel(
  java: JavaClient | undefined,
  go: GoClient | null,
  { processes, database, tally, ...stage }: Stage
): Promise<void> {
  const folder = join(stage.folder, 'tunnel')
  mkdirSync(folder)
  const file = (name: string, text: string) => {
    writeFileSync(join(folder, name), text, { mode: 0o600 })
    return join(folder, name)
  }
  const authority = createCertificate({ name: 'authority', names: [] })
  const [own, known] = ['coordinator', 'payments'].map((name) => {
    const { cert, key } = createCertificate({ name, by: authority })
    return file(`${name}.pem`, cert + key)
  })
  const ca = file('ca.pem', authority.cert)
  const options = ['--tls', 'verified', '--tls-cert', own!, '--tls-ca', ca]
  const coordinator = await startCoordinator(processes, folder, options)
  const port = await freePort()
  const settings = file(
    'stunnel.conf',
    blocksOf('docs/guides/operate/security.md', 'ini')[0]!
      .replace('127.0.0.1:8091', `127.0.0.1:${port}`)
      // The first peer is down, so the tunnel has to go on to the second.
      .replace('10.0.0.21:8091', `127.0.0.1:${await freePort()}`)
      .replace('10.0.0.22:8091', coordinator.address)
      .replace('checkIP = 10.0.0.22', 'checkIP = 127.0.0.1')
      .replace('/etc/seata/ca.pem', ca)
      .replace('/etc/seata/payments.pem', known!)
  )
  const tunnel = processes.start('stunnel', { command: findTool('stunnel'), args: [settings] })
  try {
    await awaitReady(tunnel, PATIENCE_MS, async () => (await accepts(port)) || undefined)
    const address = `127.0.0.1:${port}`
    await go?.run(address, 'tunnel')
    const round = { name: 'tunnel', coordinator: address, skipped: allBut(...SETTING_SCENARIOS) }
    await java?.run(database, round, (line) => {
      if (!BEGUN.test(line)) tally.line(line)
    })
  } finally {
    await tunnel.end()
    await coordinator.stop()
  }
}
