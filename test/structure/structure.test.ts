// The structure of the code: which folder may import which and what every file has to say in its first line.
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join, normalize, relative } from 'node:path'
import test from 'ava'

const root = join(import.meta.dirname, '../..')

const CORE = ['tc-core/base', 'tc-core/wire', 'tc-core/link']

/** A folder and the folders that it may import besides itself. */
const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  'tc-core/base': [],
  'tc-core/wire': ['tc-core/base'],
  'tc-core/telemetry': ['tc-core/base', 'tc-core/wire'],
  'tc-core/link': ['tc-core/base', 'tc-core/wire'],
  'tc-core/storage': ['tc-core/base'],
  'tc-core/core': CORE,
  'tc-core/replication': ['tc-core/base', 'tc-core/storage/port.ts'],
  'tc-core/history': [...CORE, 'tc-core/core', 'tc-core/replication', 'tc-core/storage/port.ts'],
  'tc-core/replica': [
    ...CORE,
    'tc-core/core',
    'tc-core/history',
    'tc-core/replication',
    'tc-core/storage/port.ts',
    'tc-core/telemetry'
  ],
  'tc-core/cluster': [
    ...CORE,
    'tc-core/core',
    'tc-core/history',
    'tc-core/replica',
    'tc-core/replication',
    'tc-core/storage',
    'tc-core/telemetry'
  ],
  gateway: [...CORE, 'tc-core/telemetry'],
  'gateway/registry': ['tc-core/base', 'tc-core/storage/redis-connection.ts', 'tc-core/telemetry'],
  plugin: [
    ...CORE,
    'gateway',
    'tc-core/cluster',
    'tc-core/history',
    'tc-core/replica',
    'tc-core/storage',
    'tc-core/telemetry'
  ]
}

/** The npm packages of each folder. Node's own modules are free, except in the core. */
const PACKAGES: Readonly<Record<string, readonly string[]>> = {
  'tc-core/wire': ['@napi-rs/lzma', 'protobufjs', 'seek-bzip'],
  'tc-core/telemetry': ['@opentelemetry/api'],
  'tc-core/link': ['hashring'],
  'tc-core/storage': ['@grpc/grpc-js', 'lmdb', 'protobufjs', 'redis'],
  'tc-core/replica': ['@opentelemetry/api'],
  gateway: ['@fastify/http-proxy', '@opentelemetry/api', 'fastify', 'hashring', 'undici'],
  plugin: [
    '@fastify/swagger',
    '@opentelemetry/api',
    '@opentelemetry/exporter-trace-otlp-grpc',
    '@opentelemetry/exporter-trace-otlp-http',
    '@opentelemetry/exporter-trace-otlp-proto',
    '@opentelemetry/resources',
    '@opentelemetry/sdk-trace',
    'ajv',
    'dot-properties',
    'fastify',
    'fastify-plugin',
    'jose',
    'openid-client',
    'prom-client',
    'protobufjs',
    'yaml'
  ]
}

/** Modules of Node that would make the core do things or depend on chance or time. */
const CORE_MODULES = ['node:crypto']

const TOP_LEVEL = [
  'LICENSE',
  'README.md',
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

function sources(directory: string): string[] {
  const entries = readdirSync(join(root, directory), { recursive: true, encoding: 'utf8' })
  return entries.filter((name) => name.endsWith('.ts')).map((name) => join(directory, name))
}

function imports(file: string): string[] {
  const text = readFileSync(join(root, file), 'utf8')
  return [...text.matchAll(/(?:\bfrom|\bimport)\s*\(?\s*'([\w@./-]+)'/g)].map((match) => match[1]!)
}

function folderOf(file: string): string {
  const folders = Object.keys(MAY_IMPORT).filter((name) => file === name || file.startsWith(`${name}/`))
  const [folder] = folders.sort((a, b) => b.length - a.length)
  if (!folder) throw new Error(`${file} is in no folder`)
  return folder
}

const shipped = ['plugin', 'gateway', 'tc-core'].flatMap(sources)

test('every import stays within what its folder may import', (t) => {
  for (const file of shipped) {
    const folder = folderOf(file)
    for (const specifier of imports(file)) {
      if (!specifier.startsWith('.')) continue
      const target = relative(root, normalize(join(root, dirname(file), specifier)))
      const allowed = [folder, ...MAY_IMPORT[folder]!].some(
        (place) => target === place || target.startsWith(`${place}/`)
      )
      t.true(allowed, `${file} imports ${target}`)
    }
  }
})

test('packages are imported only by the folders that need them', (t) => {
  for (const file of shipped) {
    for (const specifier of imports(file)) {
      if (specifier.startsWith('.') || specifier.startsWith('node:')) continue
      const name = specifier.startsWith('@') ? specifier.split('/').slice(0, 2).join('/') : specifier.split('/')[0]!
      t.true((PACKAGES[folderOf(file)] ?? []).includes(name), `${file} imports ${specifier}`)
    }
  }
})

test('the core is pure: no clock, chance, socket, timer or waiting in it', (t) => {
  for (const file of sources('tc-core/core')) {
    const text = readFileSync(join(root, file), 'utf8')
    for (const specifier of imports(file)) {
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
    const lines = readFileSync(join(root, file), 'utf8').split('\n')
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
  t.is(folderOf('tc-core/core/modes/saga.ts'), 'tc-core/core')
  t.is(folderOf('plugin/index.ts'), 'plugin')
  t.false(MAY_IMPORT.gateway!.some((place) => 'tc-core/core/state.ts'.startsWith(`${place}/`)))
  t.throws(() => folderOf('elsewhere/x.ts'))
})
