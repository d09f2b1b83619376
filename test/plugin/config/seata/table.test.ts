// The table of Seata's settings: each of them has its effect, or a reason why it has none.
import test from 'ava'
import { OPTIONS } from '../../../../plugin/config/options/options.ts'
import { ROWS } from '../../../../plugin/config/seata/table.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { AS_YAML, readText } from './read.ts'

/** Settings, and the options that follow. */
const EFFECTS: readonly (readonly [string, Readonly<Record<string, unknown>>])[] = [
  ['server.port=7100', { httpPort: 7100, port: 8100 }],
  ['server.port=8091', { httpPort: 7091, port: 8091 }],
  ['server.port=8100\nspring.main.web-application-type=none', { httpPort: 7100, port: 8100 }],
  ['server.port=7100\nseata.server.service-port=9000', { httpPort: 7100, port: 9000 }],
  ['server.servicePort=8092', { httpPort: 7092, port: 8092 }],
  ['server.port=0', { httpPort: 0, port: 0 }],
  ['server.address=10.0.0.1', { host: '10.0.0.1' }],
  ['server.maxCommitRetryTimeout=1d', { maxCommitRetryTimeout: 86_400_000 }],
  ['server.maxRollbackRetryTimeout=-1', { maxRollbackRetryTimeout: -1 }],
  ['server.rollbackFailedUnlockEnable=true', { rollbackFailedUnlockEnable: true }],
  // Seata frees fewer rows with it than this option does.
  ['server.rollbackRetryTimeoutUnlockEnable=true', { rollbackFailedUnlockEnable: false }],
  ['server.recovery.committingRetryPeriod=300\nserver.recovery.rollbackingRetryPeriod=1s', { retryPeriod: 300 }],
  ['server.undo.logSaveDays=0', { undoLogSaveDays: 7 }],
  ['server.applicationDataLimit=100\nserver.applicationDataLimitCheck=true', { maxApplicationDataBytes: 100 }],
  // Without the check, Seata only logs a warning.
  ['server.applicationDataLimit=100', { maxApplicationDataBytes: 524_288 }],
  [
    'server.ratelimit.enable=true\nserver.ratelimit.bucketTokenNumPerSecond=50\nserver.ratelimit.bucketTokenMaxNum=90',
    { beginRate: 50, beginBurst: 90 }
  ],
  // Seata's bucket is so large then that it refuses nothing.
  [
    'server.ratelimit.enable=true\nserver.ratelimit.bucketTokenNumPerSecond=50',
    { beginRate: 50, beginBurst: 2_147_483_647 }
  ],
  ['server.ratelimit.enable=true\nserver.ratelimit.bucketTokenMaxNum=90', { beginRate: 0 }],
  ['server.ratelimit.bucketTokenNumPerSecond=50', { beginRate: 0 }],
  ['store.mode=raft\nstore.file.dir=logs', { kv: 'sqlite:logs' }],
  ['store.mode=db\nstore.file.dir=logs', { kv: 'sqlite:./data' }],
  ['logging.level.root=INFO\nlogging.level.io.seata=OFF', { logLevel: 'silent' }],
  ['server.raft.snapshotInterval=60', { snapshotInterval: 60 }],
  ['server.raft.sharding.groupCount=5', { fragments: 5 }],
  ['server.raft.multiRaftEnabled=false\nserver.raft.sharding.groupCount=5', { fragments: 1 }]
]

test('settings become options', (t) => {
  for (const [text, options] of EFFECTS) t.like(readText(t, text).config, options, text)
})

test('every setting of Raft is accepted, and what has no effect gets a line that says why', (t) => {
  const tuned = [
    'group=default',
    'apply-batch=32',
    'max-append-bufferSize=262144',
    'max-replicator-inflight-msgs=256',
    'disruptor-buffer-size=16384',
    'election-timeout-ms=1000',
    'reporter-enabled=false',
    'reporter-initial-delay=60',
    'serialization=jackson',
    'compressor=none',
    'sync=true'
  ]
  for (const line of tuned) {
    const { infos, warnings } = readText(t, `seata.server.raft.${line}`, { env: { SEATA_HOST: '0.0.0.0' } })
    t.is(infos.length, 1, line)
    t.regex(infos[0]!, /^server\.raft\.\w+ has no effect: .{20}/, line)
    t.deepEqual(warnings, [], line)
  }
  // The defaults are Seata's.
  t.is(readText(t, 'server.raft.group=default').config.snapshotInterval, 600)
})

test('servers of a Raft group are the nodes of a gateway, and a node finds its own address', (t) => {
  const text = 'store.mode=raft\nserver.raft.serverAddr=127.0.0.1:9095,198.51.100.2:9091,198.51.100.3:9091/learner'
  const nodes = '127.0.0.1:9095,198.51.100.2:9091,198.51.100.3:9091'
  t.is(readText(t, text, { command: 'gateway', env: { SEATA_NODES: '' } }).config.nodes, nodes)
  const node = readText(t, text, { command: 'node' })
  t.is(node.config.link, '127.0.0.1:9095')
  t.regex(node.warnings.join(), /nodes need the option kv with one store/)
  t.deepEqual(readText(t, text, { command: 'node', args: ['--kv', 'etcd://a:1'] }).warnings, [])
  const file = readText(t, text.replace('store.mode=raft', 'store.mode=file'), { command: 'node' })
  t.is(file.config.link, '127.0.0.1:9091')
  t.true(file.infos.includes('server.raft.serverAddr has no effect: store.mode is not raft'))
})

test('a number of groups that is not that of the listed ones is refused', (t) => {
  const text = 'seata.raft.sharding.group-count=3\nseata.raft.groups.g1.data-dir=a\nseata.raft.groups.g2.data-dir=b'
  const message = /^seata\.raft\.sharding\.group-count in \S+ is 3, but 2 groups are listed: g1, g2$/
  t.throws(() => readText(t, text), { code: 'SEATA_OPTION_INVALID', message })
  t.is(readText(t, text.replace('=3', '=2')).config.fragments, 2)
})

function valueFor(key: string): string {
  if (/Enable|Check$|Enabled$/.test(key)) return 'true'
  if (/^(store.*\.mode|(registry|config)\.type)$/.test(key)) return 'file'
  if (key.endsWith('.external')) return 'outside:7091:8091'
  if (/^logging\.level/.test(key)) return 'info'
  return key.endsWith('strategy') ? 'default' : /Period|Timeout/.test(key) ? '1000' : '100'
}

slowTest('every key of the table is accepted, and has an effect or a line in the log', (t) => {
  /** Values with which a key is silent, because something else is missing, or everything is as expected. */
  const silent =
    /^(SEATA_(CONFIG_NAME|ENV)|store\.(session\.|lock\.)?mode|registry\.type|config\.type|config\.file\.name|spring\.(main|config|profiles)|logging\.level|server\.(port|servicePort)|server\.applicationDataLimitCheck|.*multiRaftEnabled|.*g1\.serverAddr)/
  for (const { keys, options } of ROWS) {
    for (const key of keys.map((one) =>
      one
        .replace('groups.*', 'groups.g1')
        .replace(/^(store\.\w+)\.\*/, '$1.minConn')
        .replaceAll('*', 'x')
    )) {
      const { infos, warnings, result } = readText(t, `seata.${key}=${valueFor(key)}`, {
        env: { SEATA_HOST: '::1' }
      })
      t.deepEqual(
        warnings.filter((line) => /not a known/.test(line)),
        [],
        key
      )
      const isSet = Object.keys(result.given).some((option) => options?.includes(option))
      if (!silent.test(key)) t.true(isSet || infos.length === 1, `${key}: ${JSON.stringify(result.given)}`)
    }
  }
})

test('the table names only options that exist', (t) => {
  const known = ['config', ...OPTIONS.map(({ key }) => key)]
  for (const { keys, options = [] } of ROWS)
    for (const option of options) t.true(known.includes(option), `${keys[0]} → ${option}`)
})

test('an unknown or misspelt key is a warning that names the right one', (t) => {
  const { warnings } = readText(
    t,
    'store.mode=file\nserver.maxComitRetryTimeout=5\nmy.own=1\nserver.undo.log.save.days=3'
  )
  t.deepEqual(warnings.slice(1), [
    'server.maxComitRetryTimeout is not a known setting and is ignored, did you mean server.maxCommitRetryTimeout?',
    'server.undo.log.save.days is not a known setting and is ignored, did you mean server.undo.logSaveDays?',
    'my.own is not a known setting and is ignored'
  ])
})

test('an impossible value stops the start, and the message names the setting as it is in the file', (t) => {
  const refuses = (text: string, message: RegExp, format = {}) =>
    t.throws(() => readText(t, text, format), { code: 'SEATA_OPTION_INVALID', message }, text)
  refuses(
    'seata:\n  server:\n    undo:\n      log-save-days: x',
    /^seata\.server\.undo\.log-save-days in \S+ is "x", but must be a whole/,
    AS_YAML
  )
  refuses('server.port=7091\nserver.servicePort=abc', /^server\.servicePort in \S+ is "abc"/)
  refuses(
    `server.port=\${NOBODY_SETS_THIS}`,
    /^server\.port in \S+: \$\{NOBODY_SETS_THIS\} has no value: set the variable, or/
  )
})

test('another configuration center than Nacos is not read, and the log says what to do', (t) => {
  const { warnings } = readText(
    t,
    'seata:\n  config:\n    type: zk\n    zk:\n      server-addr: zk.example:2181\n',
    AS_YAML
  )
  t.regex(
    warnings.join('\n'),
    /config\.type is zk, from which nothing is read: save the settings .* --config FILE,FILE$/
  )
})
