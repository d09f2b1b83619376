// The likely slips in the manual's procedures for TLS, restores, Kubernetes, upgrades, migrations and registries.
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { NEWEST_PROTOCOL } from '../../tc-core/link/protocol.ts'
import { type CertificateOptions, createCertificate } from '../plugin/security/tls/certificates.ts'
import { both, type Cause, doorsWith, type Incident, LOST, OUTAGE, restartWith, store } from './incident.ts'
import { JAVA_HOST } from './java.ts'
import type { Server } from './server.ts'
import type { Site } from './site.ts'

const FOLDER = mkdtempSync(join(tmpdir(), 'seata-incidents-'))
export const removeFiles = () => rmSync(FOLDER, { recursive: true })
const newPath = (ending: string) => join(FOLDER, `${randomUUID()}.${ending}`)

export function fileWith(text: string, ending: string): string {
  const path = newPath(ending)
  writeFileSync(path, text)
  return path
}

const AUTHORITY = createCertificate({ name: 'authority' })

/** OpenSSL has the real clock, so certificates must be made before virtual time begins. */
export function certified(options: CertificateOptions = {}): object {
  const { cert, key } = createCertificate({ by: AUTHORITY, names: ['seata.shop.svc'], ...options })
  return { tlsCert: fileWith(cert + key, 'pem'), tlsCa: fileWith(AUTHORITY.cert, 'pem') }
}

export const TLS = certified()
const WITH_TLS = { door: TLS, node: TLS }
const nodesOf = ({ servers }: Site) => servers.filter(({ isNode }) => isNode)

/** Simulated HTTP has no TLS, so the requests that would fail are blocked. */
const withoutHttpTo =
  (some: (site: Site) => Server[]): Cause =>
  (site) => {
    // A peer also has the port of its node.
    for (const { http, address } of some(site)) site.web.blocked.add(http).add(`${address}:7191`)
    return () => site.web.blocked.clear()
  }

const renewedWith = (options: object) =>
  both(
    ({ victim }) => restartWith(victim, options),
    withoutHttpTo(({ victim }) => [victim])
  )

const OF_TLS: readonly Incident[] = [
  {
    ...OUTAGE,
    title: 'TLS becomes required, but the services have no tunnel',
    on: ['single', 'peers', 'java'],
    options: WITH_TLS,
    cause: doorsWith({ tls: 'required' }),
    first: /^refusals.*10\.0\.3\.1.*not encrypted.*tlsClients/
  },
  {
    ...OUTAGE,
    title: 'gateways require TLS before the nodes have certificates',
    on: ['cluster'],
    isLong: true,
    cause: both(doorsWith({ ...TLS, tls: 'required', tlsClients: 'optional' }), withoutHttpTo(nodesOf)),
    first: /^no-nodes.*tlsCert/
  },
  {
    ...LOST,
    title: 'a renewed certificate is from an unknown authority',
    isLong: true,
    options: WITH_TLS,
    seconds: 20,
    cause: renewedWith(certified({ by: createCertificate({ name: 'other' }) })),
    first: /^node-lost.*[np]2.*TLS fails.*certificate/
  },
  {
    ...OUTAGE,
    title: 'the certificate of the gateways has expired',
    on: ['cluster'],
    isLong: true,
    options: WITH_TLS,
    cause: both(doorsWith(certified({ days: -1 })), withoutHttpTo(nodesOf)),
    first: /^no-nodes.*certificate/
  }
]

const stop = (servers: readonly Server[]) => Promise.all(servers.map((server) => server.stop()))
const start = (servers: readonly Server[], options = {}) => Promise.all(servers.map((server) => server.start(options)))

async function backUp(site: Site, ...flags: string[]): Promise<string> {
  const path = newPath('backup')
  await site.maintain('backup', path, '--kv', site.store.url, ...flags)
  return path
}

/** Resolves with the options for the restored store. */
async function restore(site: Site, ...flags: string[]): Promise<{ kv: string }> {
  const kv = site.store.otherUrl
  await site.maintain('restore', await backUp(site), '--kv', kv, ...flags)
  return { kv }
}

/** Repeats its steps, because the fragments may still be without leaders. */
async function endHold(site: Site): Promise<void> {
  for (let attempts = 20; attempts > 0; attempts--) {
    const list = await site.command('tx', 'list', '--stage', 'open', '--limit', '1000', '--json')
    for (const { xid } of list.startsWith('{') ? JSON.parse(list).items : [])
      await site.command(
        'tx',
        'declare',
        xid,
        '--outcome',
        'rolled-back',
        '--reason',
        'a test',
        '--confirm',
        `declare rolled-back ${xid}`
      )
    if (!(await site.command('end-hold', '--reason', 'a test', '--yes')).includes('has ended')) continue
    // The shop's lasting transaction was among the declared ones. The shop reconnects first, on the simulated clock.
    await site.operator.sleep(3_000)
    return site.shop.beginLasting()
  }
  throw new Error('the hold does not end')
}

const OF_RESTORES: readonly Incident[] = [
  {
    ...OUTAGE,
    title: 'after a restore, the hold is not ended',
    on: ['single', 'peers'],
    cause: async (site) => {
      await stop(site.servers)
      await start(site.servers, await restore(site))
      return () => endHold(site)
    },
    first: /^hold.*end-hold/
  },
  {
    ...OUTAGE,
    title: 'after a restore, the services are still kept out',
    on: ['single', 'peers'],
    cause: async (site) => {
      await stop(site.servers)
      const restored = await restore(site, '--planned-move')
      await start(site.servers, { ...restored, access: fileWith('clients: { allow: [] }', 'yml') })
      return () => doorsWith(restored)(site)
    },
    first: /^refusals.*Register.*rule/
  },
  {
    ...OUTAGE,
    title: 'the gateways keep running during a restore',
    isLong: true,
    on: ['cluster'],
    seconds: 40,
    cause: async (site) => {
      await stop(nodesOf(site))
      await start(nodesOf(site), await restore(site, '--planned-move'))
      return () => doorsWith({})(site)
    },
    first: /^no-nodes.*restored, restart this gateway/
  },
  {
    ...OUTAGE,
    title: 'a final backup closes the store while it is in use',
    on: ['single', 'peers', 'cluster'],
    isLong: true,
    cause: async (site) => {
      await backUp(site, '--final')
      return async () => {
        await stop(site.servers)
        await site.maintain('accept-loss', '--kv', site.store.url, '--yes')
        await start(site.servers)
        await endHold(site)
      }
    },
    first: /^store-outage.*has moved/
  }
]

/** A key that Argo CD has generated anew is among the slips with the cluster key. */
const OF_KUBERNETES: readonly Incident[] = [
  {
    ...LOST,
    title: 'a new pod reads a changed Secret, which names an empty store',
    isLong: true,
    on: ['cluster'],
    seconds: 20,
    cause: ({ victim, store }) => restartWith(victim, { kv: store.otherUrl }),
    first: /n2.*its store has the id/
  },
  {
    ...OUTAGE,
    title: 'a NetworkPolicy keeps the gateways from the nodes',
    on: ['cluster'],
    seconds: 30,
    cause: (site) => {
      const doors = site.doors.map(({ address }) => address)
      return both(
        ...nodesOf(site).map(
          ({ address }) =>
            () =>
              site.cut(address, doors)
        )
      )(site)
    },
    first: /^no-nodes.*network/
  },
  {
    ...LOST,
    title: 'nodes.replicas is lowered without a drain',
    on: ['cluster'],
    isLong: true,
    seconds: 90,
    cause: ({ victim }) => victim.stop().then(() => () => victim.start()),
    first: /^node-lost.*n2.*leave/
  }
]

const OF_UPGRADES: readonly Incident[] = [
  {
    ...OUTAGE,
    title: 'the gateways go back to the earlier version after the confirmation',
    on: ['cluster'],
    seconds: 40,
    cause: async (site) => {
      const install = (protocol: number) => {
        for (const door of site.doors) door.protocol = protocol
        return doorsWith({})(site)
      }
      await install(NEWEST_PROTOCOL - 1)
      return () => install(NEWEST_PROTOCOL)
    },
    first: /^no-nodes.*protocol.*install a newer one/
  },
  {
    ...OUTAGE,
    title: 'the second peer is stopped for its upgrade, although the first has not come back',
    on: ['peers'],
    isLong: true,
    seconds: 80,
    cause: async ({ servers }) => {
      for (const server of servers) await server.stop()
      return () => start(servers)
    },
    first: /^error: .*10\.0\.0\.1/,
    rules: ['SeataClusterDown']
  }
]

const UPSTREAM = `java:file://${JAVA_HOST}:8091`
const MIGRATION = { options: { migrates: true, door: { upstream: UPSTREAM } } }

const OF_MIGRATIONS: readonly Incident[] = [
  {
    ...MIGRATION,
    ...OUTAGE,
    title: 'the Java server is stopped before its groups have moved',
    isLong: true,
    on: ['single', 'peers', 'cluster'],
    cause: (site) => site.cut(JAVA_HOST),
    first: /^upstream/
  },
  {
    ...MIGRATION,
    ...LOST,
    title: 'one gateway loses the option upstream before the move',
    cause: ({ doors }) => restartWith(doors[1]!, { upstream: '' }),
    first: /^upstream-missing.*[gp]2/,
    rules: ['SeataDataInDanger']
  },
  {
    ...MIGRATION,
    ...OUTAGE,
    title: 'a gateway with the right Java servers is replaced while the store is away',
    on: ['cluster'],
    isLong: true,
    cause: both(store({ fault: 'away' }), ({ doors }) => restartWith(doors[1]!, { name: 'g3' })),
    first: /^store-outage/
  },
  {
    ...MIGRATION,
    title: 'the Java server is stopped after its group has moved, but without the last move',
    on: ['single', 'cluster'],
    isLong: true,
    losesCounts: true,
    cause: async (site) => {
      // A move waits for all open transactions.
      site.javaServer!.sessions.delete(site.shop.lasting)
      await site.move('shop', 'nodes')
      await site.shop.beginLasting()
      return site.cut(JAVA_HOST)
    },
    first: /^upstream.*fastify-seata move/
  }
]

const OF_REGISTRIES: readonly Incident[] = [
  {
    title: 'the registry has the wrong address',
    on: ['single', 'java'],
    seconds: 80,
    losesCounts: true,
    cause: doorsWith({ registry: 'consul://10.0.7.1:8500' }),
    first: /^registry.*10\.0\.7\.1.*ECONNREFUSED/
  }
]

export const OF_PROCEDURES = [OF_TLS, OF_RESTORES, OF_KUBERNETES, OF_UPGRADES, OF_MIGRATIONS, OF_REGISTRIES]
  .flat()
  .map((slip) => ({ ...slip, title: `in a procedure, ${slip.title}` }))
