// The order of files, profiles and imports, and what is said about those that are not read.
import { join } from 'node:path'
import test from 'ava'
import { readSources } from '../../../../plugin/config/seata/sources.ts'
import type { TestContext } from '../../../support/context.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { KEY, ORDERS, type Order, prepare } from './orders.ts'
import { read } from './read.ts'

for (const [name, order] of Object.entries(ORDERS)) {
  test(name, (t) => {
    const { named, env } = prepare(order, temporaryDirectory(t))
    const { settings, notes } = readSources(named, env)
    const values = settings!.all(KEY).map(({ text }) => text)
    t.is(values.reverse().join(' '), order.values)
    t.deepEqual(
      notes.filter(({ level }) => level === 'warn'),
      []
    )
  })
}

function readFiles(t: TestContext, order: Omit<Order, 'values'>) {
  const folder = temporaryDirectory(t)
  const { named, env } = prepare({ ...order, values: '' }, folder)
  return { ...read(['--config', named, '--host', '::1'], 'start', env), folder }
}

test('file.conf counts less than a later named file, and than a file of Spring that names it', (t) => {
  const files = {
    'registry.conf': ['config { file.name = "file.conf" }'],
    'file.conf': ['server { undo.logSaveDays = 2, xaerNotaRetryTimeout = 5 }'],
    'mine.properties': ['server.undo.logSaveDays=3'],
    'spring.yml': ['seata: { config.file.name: file.conf, server.undo.log-save-days: 4 }']
  }
  const expected = { 'registry.conf,mine.properties': 3, 'mine.properties,registry.conf': 2, 'spring.yml': 4 }
  for (const [named, undoLogSaveDays] of Object.entries(expected))
    t.like(readFiles(t, { named, files }).config, { undoLogSaveDays, xaerNotaRetryTimeout: 5 }, named)
})

test('the variables of the images name registry.conf', (t) => {
  const folder = temporaryDirectory(t)
  prepare({ files: { 'registry-prod.conf': ['registry { type = "redis" }'] }, values: '' }, folder)
  const env = { SEATA_CONFIG_NAME: `file:${join(folder, 'registry')}` }
  t.is(read([], 'start', { ...env, SEATA_ENV: 'prod' }).config.registry, 'redis://127.0.0.1:6379')
  t.regex(read([], 'start', env).warnings[0]!, /^SEATA_CONFIG_NAME refers to \S+registry\.conf, which does not exist$/)
})

test('the file of a profile may have another format, and its empty value takes a setting back', (t) => {
  const files = {
    'application.yml': ['seata.registry: { type: nacos, nacos.namespace: test }', 'spring.profiles.active: prod'],
    'application-prod.properties': ['seata.registry.nacos.namespace=']
  }
  const { config, infos } = readFiles(t, { files })
  t.is(config.registry, 'nacos://127.0.0.1:8848?group=DEFAULT_GROUP nacos://127.0.0.1:8848?group=SEATA_GROUP')
  t.true(infos.includes('the active profiles are prod'))
})

test('what Spring would read or refuse, and we do not, is a warning', (t) => {
  const files = {
    'application.yml': ['=a', 'spring.config.import: [gone.yml, "optional:configserver:http://u:secret@h"]'],
    'application-default.yml': ['spring.profiles.include: x'],
    'application.properties': ['=b'],
    'config/application.yml': ['=c']
  }
  const { warnings, folder } = readFiles(t, { files })
  t.deepEqual(
    warnings.map((line) => line.replaceAll(`${folder}/`, '')),
    [
      'spring.config.import in application.yml refers to gone.yml, which does not exist',
      'spring.config.import in application.yml refers to optional:configserver:…, which cannot be read: name a file with those settings',
      'spring.profiles.include in application-default.yml is ignored, because it depends on a profile itself: move it to the main file',
      'application.properties is not read, although Spring would: add it to --config',
      'config/application.yml is not read, although Spring would: add it to --config'
    ]
  )
})

test('a malformed profile expression stops the start', (t) => {
  for (const expression of ['a & b | c', '(a', 'a &', 'a)']) {
    const files = { 'application.yml': ['=a', '---', `spring.config.activate.on-profile: "${expression}"`] }
    t.throws(() => readFiles(t, { files }), { code: 'SEATA_OPTION_INVALID', message: /is malformed$/ }, expression)
  }
})
