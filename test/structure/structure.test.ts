// The structure of the code: which folder may import which and what every file has to say in its first line.
import { globSync, readdirSync } from 'node:fs'
import test from 'ava'
import manifest from '../../package.json' with { type: 'json' }
import { importedFiles, importedPackages, root, shipped, sources, textOf } from './sources.ts'

const CORE = ['tc-core/base', 'tc-core/wire', 'tc-core/counts', 'tc-core/homes', 'tc-core/operator', 'tc-core/link']
const REPLICA = [
  ...CORE,
  'tc-core/core',
  'tc-core/history',
  'tc-core/load-control',
  'tc-core/replication',
  'tc-core/storage/common/port.ts',
  'tc-core/telemetry'
]

/** A folder and the folders that it may import besides itself. */
const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  'tc-core/base': [],
  'tc-core/wire': ['tc-core/base'],
  'tc-core/counts': ['tc-core/base', 'tc-core/wire'],
  'tc-core/telemetry': ['tc-core/base', 'tc-core/wire', 'tc-core/counts'],
  'tc-core/homes': ['tc-core/base'],
  'tc-core/operator': ['tc-core/base', 'tc-core/wire', 'tc-core/counts'],
  'tc-core/link': ['tc-core/base', 'tc-core/wire', 'tc-core/homes'],
  'tc-core/storage': ['tc-core/base'],
  'tc-core/core': CORE,
  'tc-core/load-control': [...CORE, 'tc-core/telemetry'],
  'tc-core/replication': ['tc-core/base', 'tc-core/storage/common/port.ts'],
  'tc-core/history': [
    ...CORE,
    'tc-core/telemetry',
    'tc-core/core',
    'tc-core/replication',
    'tc-core/storage/common/port.ts'
  ],
  'tc-core/replica': REPLICA,
  'tc-core/cluster': [...REPLICA, 'tc-core/replica', 'tc-core/storage'],
  'tc-core/backup': [...REPLICA, 'tc-core/cluster', 'tc-core/storage'],
  'tc-core/node': ['tc-core'],
  gateway: [...CORE, 'tc-core/load-control', 'tc-core/telemetry'],
  'gateway/discovery/registry': ['tc-core/base', 'tc-core/storage/redis/connection.ts', 'tc-core/telemetry'],
  'plugin/decorator': ['tc-core/base'],
  'plugin/client': ['plugin/decorator', 'tc-core/base', 'tc-core/wire'],
  plugin: [
    ...CORE,
    'gateway',
    'tc-core/backup',
    'tc-core/cluster',
    'tc-core/history',
    'tc-core/node',
    'tc-core/replica',
    'tc-core/storage',
    'tc-core/telemetry'
  ]
}

/** The npm packages of each folder. Node's own modules are free, except in the core. */
const PACKAGES: Readonly<Record<string, readonly string[]>> = {
  'tc-core/base': ['@opentelemetry/api', 'typebox'],
  'tc-core/wire': ['@napi-rs/lzma', 'protobufjs', 'seek-bzip'],
  'tc-core/telemetry': ['@opentelemetry/api'],
  'tc-core/homes': ['hashring'],
  'tc-core/storage': ['@grpc/grpc-js', 'lmdb', 'mysql2', 'pg', 'protobufjs', 'redis'],
  'tc-core/replica': ['@opentelemetry/api'],
  gateway: ['@opentelemetry/api', 'undici'],
  'plugin/decorator': ['fastify'],
  'plugin/client': ['@opentelemetry/api', 'fastify', 'fastify-plugin'],
  plugin: [
    '@exodus/bytes',
    '@fastify/http-proxy',
    '@fastify/swagger',
    '@grpc/grpc-js',
    '@opentelemetry/api',
    '@opentelemetry/exporter-trace-otlp-grpc',
    '@opentelemetry/exporter-trace-otlp-http',
    '@opentelemetry/exporter-trace-otlp-proto',
    '@opentelemetry/resources',
    '@opentelemetry/sdk-trace',
    'ajv',
    'commander',
    'dot-properties',
    'fastify',
    'fastify-plugin',
    'jose',
    'openid-client',
    '@prometheus-io/client',
    'protobufjs',
    'typebox',
    'yaml'
  ]
}

/** Modules of Node that would make the core do things or depend on chance or time. */
const CORE_MODULES = ['node:crypto']

const TOP_LEVEL = [
  'LICENSE',
  'README.md',
  'README.zh-CN.md',
  'docs',
  'examples',
  'gateway',
  'package-lock.json',
  'package.json',
  'plugin',
  'tc-core',
  'test',
  'tsconfig.json'
]
const MADE = ['node_modules', 'dist', 'data']

function folderOf(file: string): string {
  const folders = Object.keys(MAY_IMPORT).filter((name) => file === name || file.startsWith(`${name}/`))
  const [folder] = folders.sort((a, b) => b.length - a.length)
  if (!folder) throw new Error(`${file} is in no folder`)
  return folder
}

test('every import stays within what its folder may import', (t) => {
  for (const file of shipped) {
    const folder = folderOf(file)
    for (const target of importedFiles(file)) {
      const allowed = [folder, ...MAY_IMPORT[folder]!].some(
        (place) => target === place || target.startsWith(`${place}/`)
      )
      t.true(allowed, `${file} imports ${target}`)
    }
  }
})

test('no example imports a file of test/, or runs one', (t) => {
  const files = globSync('examples/**/*.{ts,js,mjs}', { cwd: root })
  t.true(files.includes('examples/cluster/gateway.js'))
  t.deepEqual(
    files.filter((file) => /['"`/]test\//.test(textOf(file))),
    []
  )
})

test('the picture in ARCHITECTURE has every folder, above all that it imports', (t) => {
  const picture = /```text\n(.*?)```/s.exec(textOf('docs/ARCHITECTURE.md'))![1]!
  const rows = new Map<string, number>()
  let top = ''
  for (const [row, line] of picture.split('\n').entries()) {
    const names = line.slice(0, 40).match(/\S+/g) ?? []
    if (/^\S/.test(line)) top = names[0]!
    else for (const name of names) rows.set(top + name, row)
  }
  const layerOf = (file: string) => /^[^/]+\/[^/]+\//.exec(file)?.[0]
  t.deepEqual([...rows.keys()].sort(), [...new Set(shipped.flatMap((file) => layerOf(file) ?? []))].sort())
  for (const file of shipped) {
    for (const [from, to] of importedFiles(file).map((target) => [layerOf(file), layerOf(target)]))
      if (from && to && from !== to) t.true(rows.get(from)! < rows.get(to)!, `${file} imports ${to}`)
  }
})

test('packages are imported only by the folders that need them', (t) => {
  for (const file of shipped) {
    for (const name of importedPackages(file)) {
      if (!name.startsWith('node:')) t.true(PACKAGES[folderOf(file)]?.includes(name), `${file} imports ${name}`)
    }
  }
})

test('the package declares what it imports, as ranges that an app can share', (t) => {
  const dependencies = { ...manifest.dependencies, ...manifest.optionalDependencies }
  // The build bundles the imports of this file.
  for (const file of shipped.filter((file) => file !== 'plugin/telemetry/sdk.ts'))
    for (const name of importedPackages(file))
      t.true(name.startsWith('node:') || name in dependencies, `${file}: ${name}`)
  const { hashring, ...shared } = dependencies
  t.is(hashring, '3.2.0', 'it decides the homes of row locks, on which all processes of all versions must agree')
  for (const [name, range] of Object.entries(shared)) t.regex(range, /^\^/, name)
  // Not every package manager installs a missing peer.
  t.like(manifest.dependencies, manifest.peerDependencies)
})

test('the script that builds an install from a git URL is where packing puts it back', (t) => {
  const advice = 'after an interrupted `npm pack`, run `npm run postpack`'
  t.deepEqual(Object.entries(manifest.scripts).at(-1), ['prepare', manifest.scripts.build], advice)
})

test('one file decides how a store proves a loss, and one how it finds its next key', (t) => {
  const readers = (point: RegExp) =>
    sources('tc-core/replication')
      .concat(sources('tc-core/backup'))
      .filter((file) => point.test(textOf(file)))
  t.deepEqual(readers(/linearizableReads|atomicAnchors/), ['tc-core/replication/loss-proof.ts'])
  t.deepEqual(readers(/\bfirstKey\b/), ['tc-core/replication/last-key.ts'])
})

test('a log reaches the primary server of its store through one file, and so does the repair', (t) => {
  const files = ['replication', 'replica', 'cluster', 'node'].flatMap((folder) => sources(`tc-core/${folder}`))
  t.deepEqual(
    files.filter((file) => /\.primary\b|\bprimary\b.*} = /.test(textOf(file))),
    ['tc-core/replication/log-repair.ts', 'tc-core/node/store-repair/store-repair.ts']
  )
})

test('the core is pure: no clock, chance, socket, timer or waiting in it', (t) => {
  for (const file of sources('tc-core/core')) {
    const text = textOf(file)
    for (const specifier of importedPackages(file)) {
      if (specifier.startsWith('node:')) t.true(CORE_MODULES.includes(specifier), `${file} imports ${specifier}`)
    }
    const impure =
      /\b(await|async|Promise|setTimeout|setImmediate|setInterval|queueMicrotask|Date\.now|new Date|performance|Math\.random|randomBytes|randomInt|process\.)\b/
    const code = text.replace(/\/\*[\s\S]*?\*\/|\/\/.*$/gm, '')
    t.notRegex(code, impure, file)
  }
})

test('every file says in its first line what it is for', (t) => {
  for (const file of [...shipped, ...sources('test'), ...sources('examples')]) {
    if (file.includes('node_modules')) continue
    const lines = textOf(file).split('\n')
    const first = lines[0]!.startsWith('#!') ? lines[1]! : lines[0]!
    t.regex(first, /^\/\/ .{20,}/, file)
  }
})

test('the top level is what was agreed', (t) => {
  const found = readdirSync(root).filter(
    (name) => !name.startsWith('.') && !MADE.includes(name) && !name.endsWith('.tgz')
  )
  t.deepEqual(found.sort(), TOP_LEVEL)
})

test('a breach of the import rules is seen', (t) => {
  t.is(folderOf('tc-core/core/transactions/saga.ts'), 'tc-core/core')
  t.is(folderOf('plugin/index.ts'), 'plugin')
  t.false(MAY_IMPORT.gateway!.some((place) => 'tc-core/core/state/state.ts'.startsWith(`${place}/`)))
  t.throws(() => folderOf('elsewhere/x.ts'))
})
