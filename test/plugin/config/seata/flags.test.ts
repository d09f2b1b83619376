// The flags of seata-server.sh.
import test from 'ava'
import { runCommand } from '../../../support/command.ts'
import { read } from './read.ts'

const DATABASE = { STORE_DB_URL: 'jdbc:mysql://db/seata' }

test('the flags mean the same as the variables, and override them', (t) => {
  const variables = { ...DATABASE, SEATA_PORT: '8092', SEATA_IP: '10.0.0.7', STORE_MODE: 'db', SERVER_NODE: '2' }
  const { sources, ...expected } = read([], 'start', variables).config
  t.like(expected, { port: 8092, advertise: '10.0.0.7:8092', kv: 'mysql://db/seata' })
  const others = { ...DATABASE, SEATA_PORT: '1', SEATA_IP: '10.0.0.8', JAVA_OPTS: '-Dstore.mode=file' }
  for (const flags of ['-p 8092 -h 10.0.0.7 -m db -n 2', '--port 8092 -h 10.0.0.7 --storeMode db --server-node=2']) {
    const { config, warnings } = read(flags.split(' '), 'start', others)
    t.like(config, expected)
    t.regex(warnings.join('\n'), /^(-n|--serverNode) has no effect/m)
  }
})

test('mistakes and the other flags get a message that names our way', (t) => {
  for (const [flags, message] of [
    ['-m mysql', /^-m in the command line is "mysql", but must be one of/],
    ['-m db --host 0.0.0.0', /store.db.url names no server/],
    ['-p', /^-p needs a value/],
    ['-n -m db', /^-n needs a value/],
    ['-port 8091', /did you mean --port/],
    ['-e prod', /^-e is not an option: .*--config/],
    ['--seataEnv=prod', /--config/],
    ['-ssm db', /^-ssm is not an option: .*--kv/],
    ['--lockStoreMode db', /--kv/]
  ] as const)
    t.throws(() => read(flags.split(' '), 'start', {}), { code: 'SEATA_OPTION_INVALID', message })
  t.throws(() => read(['-m', 'db'], 'node', {}), { message: /^-m is not an option: .*--kv/ })
})

test('-h shows the help unless a host follows', async (t) => {
  for (const flags of ['-h', '-h -p 1', '-h 10.0.0.7 --help'])
    t.regex((await runCommand(['start', ...flags.split(' ')]))[0]!, /^Usage/)
  t.regex((await runCommand(['start', '-h', '10.0.0.7', '--check'])).join('\n'), /^advertise +10.0.0.7:8091 +\(-h /m)
})
