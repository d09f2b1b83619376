// `--check`, and the sources of options that it prints.
import { hash } from 'node:crypto'
import { readdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { readArguments } from '../../../plugin/commands/common/arguments.ts'
import { pluginConfig } from '../../../plugin/config/config.ts'
import { nodeConfig } from '../../../plugin/config/node-config.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { startApp } from '../../support/app.ts'
import { runCommand } from '../../support/command.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { ServerProcess } from '../../support/processes.ts'
import { replaceRequestClock } from '../../support/request-timeouts.ts'
import { slowTest } from '../../support/slow-test.ts'

const OTHER_ID = '0123-4567-89ab-cdef'
const check = async (words: string, env = {}) => (await runCommand([...words.split(' '), '--check'], env)).join('\n')

test('it prints each setting with its source, and the warnings, without a port or a file', async (t) => {
  const [folder, { port }] = [temporaryDirectory(t), await startApp(t)]
  const file = join(folder, 'seata.properties')
  writeFileSync(file, `server.undo.logSaveDays=7\nstore.file.dir=${folder}/data\nstore.mdoe=db`)
  const env = { SEATA_CLUSTER: 'default', SEATA_PROT: '1' }
  const text = await check(`start --config ${file} --port ${port} --host 0.0.0.0 --audit-log ${folder}/audit`, env)
  for (const line of [
    /^port +\d+ +\(--port\)$/m,
    /^cluster +default +\(SEATA_CLUSTER\)$/m,
    /^undoLogSaveDays +7 +\(server.undo.logSaveDays in .*seata.properties\)$/m,
    /^maxClients +10000 +\(default\)$/m,
    /^warning: the variable SEATA_PROT/m,
    /^warning: store.mdoe .*did you mean store.mode/m,
    /^note: the API, the console, the metrics and the routes for services need a credential/m
  ])
    t.regex(text, line)
  t.deepEqual(readdirSync(folder), ['seata.properties'])
})

for (const words of [
  'start --kv mysql://u:hidden@127.0.0.1:1/seata --registry consul://c:8500?token=hidden',
  'node --kv redis://:hidden@127.0.0.1:1 --stores postgres://127.0.0.1:1/seata?password=hidden',
  'gateway --upstream java:db://u:hidden@java:8091 --registry nacos://u:hidden@n:8848'
])
  test.serial(`${words.split(' ')[0]} shows no secret`, async (t) => {
    const secrets = `--cluster-key ${'hidden'.repeat(6)} --alert-url https://chat/hidden --alert-secret hidden`
    // The check asks a store that refuses it again and again, until its time is over.
    const text = await replaceRequestClock(t).run(check(`${words} ${secrets}`))
    t.regex(text, /^clusterKey +… +\(--cluster-key\)$/m)
    t.notRegex(text, /hidden/)
  })

test('it fails for what would prevent a start', async (t) => {
  for (const [words, message] of [
    ['gateway', /needs --nodes/],
    ['start -m mysql', /must be one of/],
    ['start --tls required', /needs tlsCert/],
    ['node --access missing.yml', /missing.yml/],
    ['start --participants missing.yml', /missing.yml/],
    ['start --kv postgres://db/seata?sslmode=maybe', /sslmode/i]
  ] as const)
    await t.throwsAsync(check(words), { code: 'SEATA_OPTION_INVALID', message })
})

test('it foresees mistakes in ports, addresses and folders, and names the setting to change', async (t) => {
  const folder = temporaryDirectory(t)
  writeFileSync(join(folder, 'seata.db'), 'some other text')
  for (const [words, message] of [
    ['-p 7091', /^port 7091 is needed both for Seata's clients and for HTTP: change --port or --http-port$/],
    ['start --kv mysql://127.0.0.1/seata --peer-link 127.0.0.1:8090', /port 8091 .*--peer-link or --port/],
    ['gateway --nodes 127.0.0.1:9091 --workers 2 --port 7093', /7093 .*HTTP of worker 2/],
    ['node --link 127.0.0.1:7191', /7191 .*--link or --http-port/],
    ['node --link 127.0.0.1:65535 --workers 2', /would be 65536.*lower --link/],
    [`node --kv etcd:${folder} --etcd-port 9090`, /9091 .*etcd's members .*--etcd-port or --link/],
    [`start --kv sqlite:${folder}/seata.db/data`, /seata.db is not a folder.*--kv/],
    [`start --kv sqlite:${folder}`, /seata.db is damaged.*--kv/],
    [`start --access ${folder}`, /is a folder.*--access/],
    [`start --tls-cert ${folder}/missing`, /does not exist.*--tls-cert/],
    [`start --kv rediss://127.0.0.1:1?cert=${folder}/seata.db&key=${folder}/seata.db`, /in PEM format.*Change --kv/],
    [`start --kv sqlite:${temporaryDirectory(t)} --store-id ${OTHER_ID}`, /^--store-id names an existing store/]
  ] as const)
    await t.throwsAsync(check(words), { code: 'SEATA_OPTION_INVALID', message })
})

test('settings for another machine pass with a warning, unless the check is strict', async (t) => {
  const folder = temporaryDirectory(t)
  for (const [words, message] of [
    ['start --host 192.0.2.77', /not an address of this machine: change --host/],
    [`node --kv etcd:${folder}/new --store-id ${OTHER_ID}`, /--store-id names an existing store/],
    [`start --kv sqlite:${folder}/new --store-id ${OTHER_ID}`, /--store-id names an existing store/]
  ] as const) {
    t.regex(await check(words), new RegExp(`^warning: .*${message.source}[^]*a start would fail here`, 'm'))
    await t.throwsAsync(check(`${words} --strict`), { code: 'SEATA_OPTION_INVALID', message })
  }
  await t.throwsAsync(check(`start --host 192.0.2.77 --kv memory: --store-id ${OTHER_ID}`), { message: /is empty/ })
})

slowTest('it finds data in SQLite that a start would refuse, and changes no file, also after a kill', async (t) => {
  const folder = join(temporaryDirectory(t), 'my #data%')
  const env = { SEATA_KV: `sqlite:${folder}` }
  const refuses = (words: string, message: RegExp) =>
    t.throwsAsync(check(words, env), { code: 'SEATA_OPTION_INVALID', message })
  const files = () => readdirSync(folder).map((name) => [name, hash('sha256', readFileSync(join(folder, name)))])
  async function assertReads(): Promise<void> {
    const { message } = await refuses(`start --store-id ${OTHER_ID}`, /but it has the id/)
    const [, id] = /it has the id ([^:]+)/.exec(message)!
    t.regex(await check(`start --store-id ${id} --strict`, env), /settings are valid\./)
    await refuses(`node --store-id ${id} --cluster other`, /but it is empty/)
    await refuses('start --workers 2', /belongs to a cluster with the nodes one/)
  }
  async function assertOnlyReads(): Promise<void> {
    const before = files()
    await assertReads()
    t.deepEqual(files(), before)
  }

  const node = new ServerProcess(t, ['node', '--name', 'one', '--http-port', '0', '--link', '127.0.0.1:0'], env)
  await node.line(/links on/)
  await assertReads()
  await node.kill('SIGKILL')
  await assertOnlyReads()
  await (await openStorage(env.SEATA_KV)).close()
  t.deepEqual(readdirSync(folder), ['seata.db', 'seata.db-wal'])
  await assertOnlyReads()

  await runCommand(['backup', join(folder, 'backup'), '--final'], env)
  await refuses('start', /final backup/)
  truncateSync(join(folder, 'seata.db'), 5_000)
  await refuses('start', /malformed. Restore a backup/)
})

test('it accepts a used store, and ports that the system chooses', async (t) => {
  const kv = `sqlite:${temporaryDirectory(t)}`
  await (await openStorage(kv)).close()
  t.regex(await check(`start --kv ${kv} --port 0 --http-port 0 --workers 2`), /settings are valid/)
})

test('flags without a command are those of start, except for help and the version', async (t) => {
  t.regex(await check('-h 127.0.0.9 -p 8095'), /^advertise +127.0.0.9:8095 /m)
  for (const words of [[], ['-h'], ['--help'], ['-h', 'tx'], ['--help', 'tx']])
    t.is((await runCommand(words))[0], 'Run a coordinator:')
  t.regex((await runCommand(['--version'])).join(), /^[\d.]+(-rc\.\d+)?$/)
})

test('in db mode, only the other settings of store.db have no effect', async (t) => {
  const file = join(temporaryDirectory(t), 'seata.properties')
  writeFileSync(file, 'store.db.url=jdbc:mysql://127.0.0.1/seata?durable=no\nstore.db.user=seata\nstore.db.maxConn=9')
  t.regex(await check(`start --config ${file} -m db`), /^note: other settings of store.db have no effect/m)
  t.regex(await check(`start --config ${file} -m file`), /store.db.\* have no effect/)
})

test('a value that follows from another setting is not called a default', async (t) => {
  const text = await check('start --http-port 7000 --kv postgres://127.0.0.1/seata?durable=no')
  t.deepEqual(text.match(/^\w+(?= .*\(derived from other settings\)$)/gm)?.sort(), ['peers', 'port'])
  t.notRegex(await check('start'), /derived/)
})

test('the gateway and the node of a command know what was given, even if it equals the default', (t) => {
  const { config } = readArguments('start', ['--trace-keep', 'rollback,timeout,slow'], { SEATA_PORT: '' })
  for (const { sources } of [config, pluginConfig(config), nodeConfig(config)])
    t.deepEqual(sources, { traceKeep: '--trace-keep' })
})

test("it warns of OpenTelemetry's variables, also of one that leaves tracing off", async (t) => {
  const env = { OTEL_TRACES_EXPORTER: 'otlp', OTEL_TRACES_SAMPLER: 'xray', OTEL_BSP_SCHEDULE_DELAY: '1s' }
  t.regex(await check('start', env), /^warning: OTEL_TRACES_SAMPLER is .*\nwarning: OTEL_BSP_SCHEDULE_DELAY is/m)
  t.regex(await check('start', { OTEL_TRACES_EXPORTER: 'zipkin' }), /^warning: OTEL_TRACES_EXPORTER is ignored/m)
})

test.serial('it warns of the settings of a managed etcd, and finds the host as a start does', async (t) => {
  const folder = temporaryDirectory(t)
  const { PATH } = process.env
  Object.assign(process.env, { PATH: folder, ETCD_DATA_DIR: folder })
  t.teardown(() => {
    process.env.PATH = PATH
    delete process.env.ETCD_DATA_DIR
  })
  const words = `node --kv etcd:${folder}/data --join 127.0.0.1`
  t.regex(await check(words), /^warning: .*no etcd on the PATH/m)
  await t.throwsAsync(check(`${words} --strict`), { code: 'SEATA_OPTION_INVALID', message: /no etcd on the PATH/ })
  writeFileSync(join(folder, 'etcd'), '#!/bin/sh\necho etcd Version: 3.5.0', { mode: 0o755 })
  const text = await check(`${words} --strict`)
  t.regex(text, /^warning: these variables are ignored.*ETCD_DATA_DIR/m)
  t.regex(text, /^host +127.0.0.1 /m)
  t.notRegex(text, /need a credential/)
  t.deepEqual(readdirSync(folder), ['etcd'])
})
