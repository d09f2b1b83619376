// examples/compose without containers (its README tells of a run in them): the file is read, and every process would start as it is told.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { parse } from 'yaml'
import { readArguments } from '../../plugin/commands/common/arguments.ts'
import type { Config } from '../../plugin/config/config.ts'

interface Service {
  readonly command?: readonly ['start' | 'node' | 'gateway']
  readonly environment: Record<string, string>
  readonly stop_grace_period?: string
  readonly image?: string
  readonly build?: object
  readonly ports?: readonly string[]
  readonly depends_on?: Record<string, { readonly condition: string }>
  readonly healthcheck?: { readonly test: readonly string[] }
}

function servicesIn(file: string): Record<string, Service> {
  return parse(readFileSync(join(import.meta.dirname, '../../examples/compose', file), 'utf8'), { merge: true })
    .services
}
const services = servicesIn('compose.yaml')
const peers = servicesIn('peers.yaml')

function of(command: 'start' | 'node' | 'gateway'): [string, Service, Config][] {
  return Object.entries({ ...services, ...peers }).flatMap(([name, service]) => {
    if (service.command?.[0] !== command) return []
    const { config, unknownVariables } = readArguments(command, [], service.environment)
    if (unknownVariables.length > 0) throw new Error(`${name}: ${unknownVariables} are no options`)
    return [[name, service, config]]
  })
}

test('all members of etcd are in its cluster, compact their history, and are the store of every node', (t) => {
  const members = Object.keys(services).filter((name) => !services[name]!.command)
  t.is(members.length, 3)
  for (const name of members) {
    const { environment } = services[name]!
    t.is(environment.ETCD_NAME, name)
    t.is(environment.ETCD_INITIAL_CLUSTER, members.map((m) => `${m}=http://${m}:2380`).join(','))
    t.is(environment.ETCD_AUTO_COMPACTION_MODE, 'periodic')
    t.true(Number(environment.ETCD_QUOTA_BACKEND_BYTES) > 2 * 1024 ** 3)
  }
  for (const [, , { kv }] of of('node')) t.is(kv, `etcd://${members.map((m) => `${m}:2379`).join(',')}`)
})

test('every node has a name of its own, and tells others where it is', (t) => {
  const nodes = of('node')
  t.is(nodes.length, 3)
  for (const [name, , config] of nodes) {
    t.like(config, { name, host: name, link: `${name}:9091`, advertise: `${name}:9091`, httpPort: 7191 })
  }
})

test('every gateway knows all nodes, and tells clients the ports that it publishes', (t) => {
  const gateways = of('gateway')
  t.is(gateways.length, 2)
  const links = of('node').map(([, , { link }]) => link)
  for (const [, { ports }, config] of gateways) {
    t.is(config.nodes, links.join(','))
    t.is(config.advertise, `127.0.0.1:${config.port}`)
    t.deepEqual(
      ports,
      [config.port, config.httpPort].map((port) => `127.0.0.1:${port}:${port}`)
    )
  }
})

test('every service is checked, and waits for services that are there', (t) => {
  for (const [name, { healthcheck, depends_on: needs = {} }] of Object.entries(services)) {
    t.truthy(healthcheck?.test, name)
    for (const other of Object.keys(needs)) t.truthy(services[other], `${name} waits for ${other}`)
  }
})

test('no two services build the same tag', (t) => {
  const tags = Object.entries(services).flatMap(([name, { build, image = name }]) => (build ? image : []))
  t.is(new Set(tags).size, 5)
})

test('two peers use the database beside them, and publish only the ports that Seata has', (t) => {
  const { MARIADB_USER: user, MARIADB_PASSWORD: password, MARIADB_DATABASE: name } = peers.database!.environment
  t.is(of('start').length, 2)
  for (const [, { ports }, config] of of('start')) {
    t.like(config, {
      peers: true,
      kv: `mysql://${user}:${password}@database/${name}`,
      advertise: `127.0.0.1:${config.port}`
    })
    t.deepEqual(
      ports,
      [config.port, config.httpPort].map((port) => `127.0.0.1:${port}:${port}`)
    )
  }
})

test('peers and gateways get the time that their stop can take', (t) => {
  for (const [name, service, { shutdownWait }] of [...of('start'), ...of('gateway')])
    t.true(Number.parseInt(service.stop_grace_period!, 10) >= shutdownWait + 15, name)
})
