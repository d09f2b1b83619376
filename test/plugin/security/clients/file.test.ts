// The rules for clients in the access file: the examples in the docs, mistakes, and changes while a process runs.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { parse } from 'yaml'
import { configure } from '../../../../plugin/config/config.ts'
import { openAccessFile } from '../../../../plugin/security/access-file.ts'
import { openAdmission } from '../../../../plugin/security/open-clients.ts'
import { NO_AUDIT } from '../../../../tc-core/base/audit.ts'
import { RawClient } from '../../../client/raw.ts'
import { begin, start } from '../../../gateway/fake-upstream.ts'
import { replaceBackgroundClock } from '../../../support/background-clock.ts'
import type { TestContext } from '../../../support/context.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { eventually } from '../../../support/eventually.ts'
import { recordingLog } from '../../../support/log.ts'
import { signed, tm } from './clients.ts'

function open(t: TestContext, text: string, options: object = {}, command: 'gateway' | 'node' = 'gateway') {
  const path = join(temporaryDirectory(t), 'access.yml')
  writeFileSync(path, text)
  const log = recordingLog()
  const config = configure({ access: path, ...(command === 'gateway' && { nodes: 'n:9091' }), ...options }, command)
  const file = openAccessFile(path, log)
  t.teardown(() => file.close())
  return { path, log, file, admission: openAdmission(config, file, NO_AUDIT, log) }
}

test('the examples in the docs are valid', (t) => {
  const page = readFileSync(join(import.meta.dirname, '../../../../docs/guides/operate/access.md'), 'utf8')
  const examples = [...page.matchAll(/```yaml\n(clients:.*?)```/gs)].map(([, text]) => text!)
  t.is(examples.length, 1)
  process.env.PAYMENT_SECRET = 'secret'
  t.teardown(() => delete process.env.PAYMENT_SECRET)
  for (const text of examples) t.truthy(open(t, text).admission, text)
  t.is(Object.keys(parse(examples[0]!).clients).join(), 'allow,keys,rates')
})

test('a file with a mistake is refused, and the message says where it is', (t) => {
  for (const [clients, message] of [
    ['{ allow: [{ application: [a] }] }', /clients\.allow\.0 .*: application$/],
    ['{ allow: [{ applications: a }] }', /clients\.allow\.0\.applications must be array/],
    ['{ allow: [{ networks: [10.0.0.0/33] }] }', /10\.0\.0\.0\/33 is not an address or a network/],
    ['{ allow: [{ keys: [a] }] }', /access key a\b/],
    ['{ keys: { a: {} } }', /clients\.keys\.a /],
    ['{ keys: { a: { secret: x, file: y } } }', /clients\.keys\.a /],
    ['{ allow: [{ keys: [a] }], keys: { a: { variable: NO_SUCH_VARIABLE } } }', /variable NO_SUCH_VARIABLE is empty/],
    ['{ allow: [{ keys: [a] }], keys: { a: { file: /no/such/file } } }', /\/no\/such\/file/],
    ['{ rates: [{ burst: 5 }] }', /clients\.rates\.0 .*perSecond/],
    ['{ rates: [{ perSecond: 0 }] }', /clients\.rates\.0\.perSecond must be > 0/],
    ['{ rates: [{ perSecond: 1, networks: [x] }] }', /x is not an address/]
  ] as const)
    t.throws(() => open(t, `clients: ${clients}`), { code: 'SEATA_OPTION_INVALID', message }, clients)
})

test('a node needs no secrets of access keys, and the option beginRate needs no file', (t) => {
  t.is(open(t, 'clients: { keys: { a: { variable: NO_SUCH_VARIABLE } } }', {}, 'node').admission, null)
  const config = (more: object) => configure({ nodes: 'n:9091', ...more }, 'gateway')
  t.is(openAdmission(config({}), null, NO_AUDIT, recordingLog()), null)
  t.truthy(openAdmission(config({ beginRate: 5 }), null, NO_AUDIT, recordingLog()))
})

test.serial('a changed file is used from then on, and one with a mistake is not', async (t) => {
  const clock = replaceBackgroundClock(t)
  const { path, log, admission } = open(t, 'clients: { rates: [{ perSecond: 0.001 }] }', { beginRate: 1_000 })
  const { client } = await start(t, {}, 0, admission)
  const one = await client()
  const begins = async () => (await one.request(begin, { id: 2 })).resultCode === 1
  t.deepEqual([await begins(), await begins()], [true, false])
  writeFileSync(path, 'clients: { allow: [{ networks: [wrong] }] }')
  await clock.until(() => log.lines.some(({ text }) => text === 'the rules for clients stay as they were'))
  t.false(await begins())
  writeFileSync(path, 'clients: { allow: [{ applications: [raw-app] }] }')
  clock.pass(2_500)
  await eventually(begins)
  t.like(await one.request(tm({ applicationId: 'other' }), { id: 3 }), { identified: false })
  writeFileSync(path, 'clients: { allow: [{ applications: [other] }] }')
  await clock.run(one.closed)
  t.pass()
})

test.serial('a file that has lost its rules for clients admits no stranger, unless it says so', async (t) => {
  const clock = replaceBackgroundClock(t)
  const { path, log, file, admission } = open(t, 'open: [health]\nclients: { allow: [{ applications: [shop] }] }')
  const { port } = await start(t, {}, 0, admission)
  async function admitsStranger() {
    const client = await RawClient.connect(port)
    t.teardown(() => client.destroy())
    return (await client.request(tm({ applicationId: 'stranger' }), { id: 1 })).identified
  }
  const refusals = () => log.lines.filter((line) => JSON.stringify(line).includes('clients.allow is gone')).length
  for (const [before, half] of ['open: [health]\n', 'clients: { rates: [{ perSecond: 1 }] }'].entries()) {
    writeFileSync(path, half)
    await clock.until(() => refusals() > before)
    t.false(await admitsStranger())
  }
  t.deepEqual(
    file.content,
    { clients: { rates: [{ perSecond: 1 }] } },
    'the rest of the file applies, such as its tokens'
  )
  writeFileSync(path, 'clients: { allow: [{}] }')
  clock.pass(2_500)
  t.true(await admitsStranger())
})

test.serial('a secret in a file is read again when it changes, and when a missing file appears', async (t) => {
  const clock = replaceBackgroundClock(t)
  const folder = temporaryDirectory(t)
  const [first, second] = [join(folder, 'first'), join(folder, 'second')]
  writeFileSync(first, 'old\n')
  const rules = (file: string) => `clients: { allow: [{ keys: [shop] }], keys: { shop: { file: ${file} } } }`
  const { path, log, admission } = open(t, rules(first))
  const { port } = await start(t, {}, 0, admission)
  const connect = async () => {
    const client = await RawClient.connect(port)
    t.teardown(() => client.destroy())
    return client
  }
  const registers = async (secret: string, client?: RawClient) => {
    const one = client ?? (await connect())
    return (await one.request(tm({ extraData: signed('shop', secret) }), { id: 1 })).identified
  }
  const before = await connect()
  t.true(await registers('old', before))
  writeFileSync(first, 'new\n')
  await clock.run(before.closed)
  t.deepEqual([await registers('old'), await registers('new')], [false, true])
  writeFileSync(path, rules(second))
  await clock.until(() => log.lines.some(({ text }) => text === 'the rules for clients stay as they were'))
  t.true(await registers('new'))
  writeFileSync(second, 'third')
  clock.pass(2_500)
  t.true(await registers('third'))
})
