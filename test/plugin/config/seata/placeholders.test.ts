// Placeholders in settings, as in Spring: variables in relaxed names, other settings, defaults, nested ones.
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: they are placeholders of Spring

import { homedir } from 'node:os'
import test from 'ava'
import type { TestContext } from '../../../support/context.ts'
import { readText } from './read.ts'

/** The value of a setting in a file that has others as well. */
function folderOf(t: TestContext, written: string, env: NodeJS.ProcessEnv = {}): unknown {
  const text = `store.mode=file\nmy.folder=/data\nagain=\${my.folder}/b\nstore.file.dir=${written}`
  return (readText(t, text, { env }).config.kv as string).replace('sqlite:', '')
}

test('placeholders are replaced', (t) => {
  const env = { DIR: '/e', SEATA_SERVER_LOGDIR: '/r', EMPTY: '', NESTED: '${DIR}/n' }
  const means: Readonly<Record<string, string>> = {
    '${DIR}': '/e',
    '/a/${DIR:x}/b': '/a//e/b',
    '${NOTHING:/d}': '/d',
    '${NOTHING:/d:e}': '/d:e',
    '${NOTHING:${DIR}}': '/e',
    '${NOTHING:${NOTHING_ELSE:/x}}/y': '/x/y',
    '${seata.server.log-dir:/d}': '/r',
    '${seata.server.logDir}': '/r',
    '${my.folder}/a': '/data/a',
    '${my.Folder}': '/data',
    '${again}': '/data/b',
    '${NESTED}': '/e/n',
    '${user.home}/x': `${homedir()}/x`,
    '/a${b': '/a${b',
    '/a$b': '/a$b'
  }
  for (const [written, value] of Object.entries(means)) t.is(folderOf(t, written, env), value, written)
})

test('a placeholder without a value, or of itself, stops the start only where the value is needed', (t) => {
  const refuses = (written: string, message: RegExp) =>
    t.throws(() => folderOf(t, written), { code: 'SEATA_OPTION_INVALID', message }, written)
  refuses(
    '${NOTHING}',
    /^store\.file\.dir in \S+: \$\{NOTHING\} has no value: set the variable, or write \$\{NOTHING:default\}$/
  )
  refuses('${store.file.dir}', /\$\{store\.file\.dir\} refers to itself$/)
  t.is(readText(t, 'store.mode=file\nlogging.file.path=${NOTHING}').config.port, 8091)
})

test('a variable that a placeholder uses is no unknown option, and those of Kubernetes are not used', (t) => {
  const text = 'server.port=${seata.server.port:7100}'
  const own = readText(t, text, { env: { SEATA_SERVER_PORT: '7200' } })
  t.is(own.config.httpPort, 7200)
  t.deepEqual(own.result.unknownVariables, [])
  t.is(readText(t, text, { env: { SEATA_SERVER_PORT: 'tcp://10.0.0.1:8091' } }).config.httpPort, 7100)
})
