// Settings that Seata's server keeps in Nacos.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { listedInNacos, openNacos } from '../../../../gateway/discovery/registry/nacos.ts'
import { parseRegistryUrl } from '../../../../gateway/discovery/registry/url.ts'
import { loadArguments } from '../../../../plugin/commands/common/arguments.ts'
import { readNacos } from '../../../../plugin/config/seata/nacos.ts'
import { readSources } from '../../../../plugin/config/seata/sources.ts'
import { FakeNacos } from '../../../gateway/discovery/registry/fake-nacos.ts'
import { HttpRegistry, open } from '../../../gateway/discovery/registry/http-registry.ts'
import type { TestContext } from '../../../support/context.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { silentServer } from '../../../support/ports.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { summaryOf } from './read.ts'

/** Each text is a file. The first one also says that the settings are in Nacos. */
async function load(t: TestContext, nacos: string, [first = '', ...others]: string[] = [], env = {}, host = '::') {
  const texts = [`seata.config: { type: nacos, nacos: { ${nacos} } }\n${first}`, ...others]
  const files = texts.map((_, i) => join(temporaryDirectory(t), `${i}.yml`))
  for (const [i, file] of files.entries()) writeFileSync(file, texts[i]!)
  return summaryOf(await loadArguments('start', ['--config', `${files}`, '--host', host], env))
}

for (const version of ['2.5.1', '3.2.1'] as const) {
  slowTest(`Nacos ${version}: reads the text and single keys, with a login and below any path`, async (t) => {
    const nacos = await FakeNacos.start(t, { version, password: 'pw', path: '' })
    nacos.configs.set('live/G/seata.yaml', 'server:\n  undo.logSaveDays: 9 # 天\n')
    nacos.configs.set('live/G/server.undo.logSaveDays', '3')
    nacos.configs.set('live/G/server.maxCommitRetryTimeout', '90s')
    const place = 'context-path: /, namespace: live, group: G, data-id: seata.yaml'
    const { config, warnings } = await load(t, `server-addr: "${nacos.hosts}", ${place}, username: nacos, password: pw`)
    t.like(config, { undoLogSaveDays: 9, maxCommitRetryTimeout: 90_000 })
    t.deepEqual(warnings, [])
  })
}

test('Nacos counts more than the file that names it, and less than later files and variables', async (t) => {
  const nacos = await FakeNacos.start(t)
  const keys = ['maxCommitRetryTimeout', 'maxRollbackRetryTimeout', 'xaerNotaRetryTimeout']
  const all = (value: number, from = 0) =>
    keys
      .slice(from)
      .map((key) => `server.${key}: ${value}\n`)
      .join('')
  nacos.configs.set('/SEATA_GROUP/seata.properties', all(2))
  const env = { SERVER_XAERNOTARETRYTIMEOUT: '4' }
  const { config } = await load(t, `server-addr: "${nacos.hosts}", username: u, password: p`, [all(1), all(3, 1)], env)
  t.deepEqual(
    keys.map((key) => config[key]),
    [2, 3, 4]
  )
})

slowTest('the folder, the ports and the registry do not depend on Nacos, and the log says so', async (t) => {
  const nacos = await FakeNacos.start(t)
  const start = (text: string) => {
    nacos.configs.set('/SEATA_GROUP/seata.properties', text)
    return load(t, `server-addr: "${nacos.hosts}"`, ['seata.store.file.dir: /var/lib/here'])
  }
  const { config, warnings } = await start('store.file.dir=there\nregistry.type=redis\nserver.servicePort=1')
  t.like(config, { kv: 'sqlite:/var/lib/here', registry: '', port: 8091 })
  t.regex(warnings[0]!, /^registry\.type, server\.servicePort in Nacos \(seata\.properties\) is ignored/)
  t.regex(warnings[1]!, /^store\.file\.dir is not taken from Nacos, .* set the option kv$/)
  t.like((await start('store.mode=db\nstore.db.url=jdbc:mysql://db/a')).config, { kv: 'mysql://db/a', peers: true })
  const message = /^server\.undo\.logSaveDays in Nacos \(seata\.properties\) is "x"/
  await t.throwsAsync(() => start('server.undo.logSaveDays=x'), { code: 'SEATA_OPTION_INVALID', message })
})

test('the start goes on with a warning if Nacos fails, refuses, or has nothing', async (t) => {
  const nacos = await FakeNacos.start(t, { password: 'pw' })
  const at = `server-addr: "${nacos.hosts}", username: nacos`
  const cases = [
    [
      `server-addr: "${await silentServer(t)}"`,
      /not all settings could be read there \(127\.0\.0\.1:\d+: .*--config FILE,FILE$/
    ],
    [`${at}, password: secret`, /\(the login is refused\): unknown user!/],
    [`${at}, password: pw`, /there is no seata\.properties in the group SEATA_GROUP of the namespace public/],
    ['', /config\.nacos\.serverAddr is missing/]
  ] as const
  for (const [settings, message] of cases) {
    const { config, warnings } = await load(t, settings, ['server.undo.logSaveDays: 3'], { SEATA_KV: 'memory:' })
    t.is(config.undoLogSaveDays, 3)
    t.regex(warnings.join('\n'), message)
    t.notRegex(warnings.join(), /secret/)
  }
})

test('while Nacos fails, no store in a folder is begun for other machines', async (t) => {
  await t.throwsAsync(load(t, ''), { code: 'SEATA_OPTION_INVALID', message: /^Nacos may name a store.*Set --kv/ })
  t.is((await load(t, '', [], {}, '127.0.0.1')).config.kv, 'sqlite:./data')
})

test('limit: the time that the start waits for Nacos', async (t) => {
  const { port } = await HttpRegistry.start(t, () => new Promise(() => {}))
  const env = { SEATA_CONFIG_TYPE: 'nacos', SEATA_CONFIG_NACOS_SERVER_ADDR: `127.0.0.1:${port}` }
  const { notes } = await readNacos(readSources('', env).settings!, 1)
  t.regex(notes[0]!.text, /no (end|answer) within 1 ms/)
})

slowTest('a path in the address comes before the context path, or is the whole path', async (t) => {
  for (const version of ['2.5.1', '3.2.2'] as const)
    for (const path of ['/custom/nacos', '/custom']) {
      const nacos = await FakeNacos.start(t, { version, path, password: 'pw' })
      nacos.configs.set('/G/seata.properties', 'server.undo.logSaveDays=9')
      const place = `server-addr: "${nacos.hosts}/custom", group: G, username: nacos, password: pw`
      const { config } = await load(t, place, [`seata.registry: { type: nacos, nacos: { ${place} } }`])
      t.is(config.undoLogSaveDays, 9)
      const registry = open(String(config.registry), openNacos)
      await registry.keep()
      t.deepEqual(await listedInNacos(parseRegistryUrl(String(config.registry))[0]!), ['10.0.0.21:8091'])
      await registry.remove()
      t.deepEqual(nacos.clusters, [''])
    }
})
