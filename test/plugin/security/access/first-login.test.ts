// How people and commands get in where no credential was set up: the key file, the link, and the user of the options.
import { chmodSync, existsSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { isAbsolute, join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { readArguments } from '../../../../plugin/commands/common/arguments.ts'
import { headersOf } from '../../../../plugin/commands/operate/credentials.ts'
import { configure } from '../../../../plugin/config/config.ts'
import type { SeataOptions } from '../../../../plugin/index.ts'
import { ensureKeyFile, keyFileOf } from '../../../../plugin/security/access/key-file.ts'
import { Keys } from '../../../../plugin/security/access/keys.ts'
import { createApp } from '../../../../plugin/server/http.ts'
import { startNode } from '../../../../plugin/server/node-command.ts'
import { startApp } from '../../../support/app.ts'
import { runCommand } from '../../../support/command.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { eventually } from '../../../support/eventually.ts'
import { linuxTest } from '../../../support/linux-test.ts'
import { recordingLog } from '../../../support/log.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { accessFile, bearer, RULES, TOKENS } from '../access-files.ts'
import { send } from '../http.ts'

const NETWORK = { routesAddress: '0.0.0.0:0' }
const LOOPBACK = { routesAddress: '127.0.0.1:0' }
const NO_KEY = { clusterKey: '', acceptedClusterKey: '' }

async function start(t: ExecutionContext, options: SeataOptions) {
  const { app } = await startApp(t, options)
  const port = Number(new URL(app.seata.routesUrl).port)
  const post = (path: string, body: object, headers = {}) =>
    send(port, 'POST', `/api/v1/auth/${path}`, {
      headers: { ...headers, 'content-type': 'application/json' },
      body: JSON.stringify(body)
    })
  const status = async (headers = {}, path = '/api/v1/overview') => (await send(port, 'GET', path, { headers })).status
  /** The headers of a browser that has opened the link of the command. */
  const follow = async (env: NodeJS.ProcessEnv = {}) => {
    const [link] = await runCommand(['console', '--at', `127.0.0.1:${port}`, '--by', 'kim'], env)
    const { headers, body } = await post('link', { ticket: link!.split('ticket=')[1] })
    return { user: JSON.parse(body), headers: { cookie: headers['set-cookie']![0]!.split(';')[0] } }
  }
  const logIn = async (username: string, password: string) =>
    JSON.parse((await post('login', { username, password })).body)
  return { app, port, post, status, follow, logIn }
}

function replace(path: string, rules: object): void {
  writeFileSync(`${path}.new`, JSON.stringify(rules))
  renameSync(`${path}.new`, path)
}

linuxTest('on a network, the process makes a key with which commands and their link get in', async (t) => {
  const { app, port, status, follow } = await start(t, NETWORK)
  t.is(await status(), 401)
  t.is(statSync(keyFileOf(port)).mode & 0o777, 0o600)
  t.regex(String(await runCommand(['status', '--at', `localhost:${port}`])), /^No problems/)
  const { user, headers } = await follow()
  t.deepEqual(user, { name: 'kim', role: 'admin' })
  t.is(await status(headers), 200)
  await app.close()
  t.false(existsSync(keyFileOf(port)), 'the file of a port that the system chose is removed')
})

test('where nobody needs a credential, the link has no ticket', async (t) => {
  const { port, status } = await start(t, { ...LOOPBACK, open: 'api' })
  t.is(await status(), 200)
  t.deepEqual(await runCommand(['console', '--at', `127.0.0.1:${port}`]), [`http://127.0.0.1:${port}/ui/`])
})

slowTest('a link has the role of its token, and its login ends with that token', async (t) => {
  const access = accessFile(t)
  const { status, follow, post } = await start(t, { ...LOOPBACK, access })
  const { user, headers } = await follow({ SEATA_TOKEN: TOKENS.viewer })
  t.deepEqual(user, { name: 'viewer-tool', role: 'viewer' })
  const renewed = await post('tickets', { by: 'kim' }, { ...headers, 'x-seata-page': '1' })
  t.deepEqual(JSON.parse(renewed.body), { ticket: null }, 'a login cannot prolong itself')
  const { ticket } = JSON.parse((await post('tickets', { by: 'kim' }, bearer(TOKENS.admin))).body)
  t.is(await status(bearer(ticket)), 401, 'a ticket is no token')
  t.is((await post('link', { ticket: headers.cookie!.split('=')[1] })).status, 401, 'a login is no ticket')
  replace(access, { users: RULES.users })
  await eventually(async () => (await status(headers)) === 401)
  t.is((await post('link', { ticket })).status, 401)
})

linuxTest('the key in a file lasts, unless others could read it', (t) => {
  const file = join(temporaryDirectory(t), 'state', 'key')
  const key = ensureKeyFile(file)
  t.is(ensureKeyFile(file), key)
  chmodSync(file, 0o644)
  t.not(ensureKeyFile(file), key)
  writeFileSync(file, '')
  t.regex(ensureKeyFile(file), /^[0-9a-f]{64}$/)
})

test('a restart signs logins with the same key, and no log line has that key', (t) => {
  const log = recordingLog()
  const [first, second] = [new Keys(NO_KEY, log), new Keys(NO_KEY, log)]
  t.teardown(() => first.close())
  for (const keys of [first, second]) keys.admitCommands(1, keys === first)
  t.is(second.accepted[0], first.accepted[0])
  t.is(readFileSync(keyFileOf(1), 'utf8'), first.accepted[0]!)
  t.false(JSON.stringify(log.lines).includes(first.accepted[0]!))
})

test('the key of a fixed port signs logins, because that of a chosen port goes at the stop', (t) => {
  const keys = new Keys(NO_KEY, recordingLog())
  t.teardown(() => keys.close())
  keys.admitCommands(3, true)
  keys.admitCommands(4, false)
  t.is(keys.accepted[0], readFileSync(keyFileOf(4), 'utf8'))
})

test('a key file that cannot be written is only a warning', (t) => {
  const { XDG_STATE_HOME } = process.env
  process.env.XDG_STATE_HOME = join(import.meta.filename, 'below a file')
  const log = recordingLog()
  new Keys(NO_KEY, log).admitCommands(2, true)
  process.env.XDG_STATE_HOME = XDG_STATE_HOME
  t.regex(JSON.stringify(log.lines), /set XDG_STATE_HOME to a writable folder, or set clusterKey/)
})

test('the key never goes into the working directory', (t) => {
  for (const env of [{ HOME: '' }, { HOME: '.' }, { XDG_STATE_HOME: 'state' }])
    t.true(isAbsolute(keyFileOf(1, env)), JSON.stringify(env))
})

slowTest('the processes of a cluster on one machine use the routes of each other without a cluster key', async (t) => {
  const nodeApp = createApp('silent', { write: () => {} })
  t.teardown(() => nodeApp.close())
  const options = { name: 'n1', kv: 'memory:', link: '127.0.0.1:0', host: '0.0.0.0', httpPort: 0 }
  const { link: nodes, http } = await startNode(configure(options, 'node'), nodeApp)
  const [local, far] = [await start(t, { ...LOOPBACK, nodes }), await start(t, { ...NETWORK, nodes })]
  t.is((await send(Number(http.split(':')[1]), 'GET', '/cluster')).status, 401)
  t.is(await far.status(), 401)
  for (const { app, port } of [local, far]) {
    await eventually(() => app.seata.health().ok)
    const headers = await headersOf({}, `http://127.0.0.1:${port}/nodes/n1/cluster`, 'GET')
    t.is((await send(port, 'GET', '/nodes/n1/cluster', { headers })).status, 200)
    await eventually(async () => /^No problems/.test(String(await runCommand(['status', '--at', `127.0.0.1:${port}`]))))
  }
})

test('a command signs with a key file only for this machine', async (t) => {
  const keys = new Keys(NO_KEY, recordingLog())
  t.teardown(() => keys.close())
  keys.admitCommands(3, true)
  const own = Object.values(networkInterfaces()).flatMap((all = []) => all.filter(({ family }) => family === 'IPv4'))
  for (const { address } of own) t.truthy((await headersOf({}, `http://${address}:3/a`)).authorization, address)
  t.deepEqual(await headersOf({}, 'http://203.0.113.7:3/a'), {})
})

slowTest('the first login in the access file applies at once, also to open streams, and for good', async (t) => {
  const access = accessFile(t, '{"clients":{}}')
  const { port, status } = await start(t, { ...LOOPBACK, access })
  const stream = await fetch(`http://127.0.0.1:${port}/api/v1/stream`)
  t.is(stream.status, 200)
  replace(access, RULES)
  await eventually(async () => (await status()) === 401)
  t.is(await status(bearer(TOKENS.viewer)), 200)
  await t.throwsAsync(stream.text())
  t.regex(String(await runCommand(['status', '--at', `127.0.0.1:${port}`])), /^No problems/)
  replace(access, { clients: {} })
  await eventually(async () => (await status(bearer(TOKENS.viewer))) === 401)
  t.is(await status(), 401)
})

test('`open` adds to the list of the access file', async (t) => {
  const { status } = await start(t, {
    ...NETWORK,
    access: accessFile(t, { ...RULES, open: ['discovery'] }),
    open: 'metrics'
  })
  const paths = ['/metrics', '/metadata/v1/cluster', '/health', '/api/v1/overview']
  t.deepEqual(await Promise.all(paths.map((path) => status({}, path))), [200, 200, 401, 401])
})

test("Seata's console.user sets the user of the options", (t) => {
  const userOf = (text: string, env = {}) => {
    const file = join(temporaryDirectory(t), 'application.yml')
    writeFileSync(file, `${text}\nseata.store.mode: file`)
    const { consoleUser, consolePassword } = readArguments('start', ['--config', file, '--kv', 'memory:'], env).config
    return [consoleUser, consolePassword]
  }
  t.deepEqual(userOf('console:\n  user:\n    username: duty\n    password: "007 x"'), ['duty', '007 x'])
  t.deepEqual(userOf('console:\n  user:\n    username: duty\n    password: 0123'), ['duty', '0123'])
  t.deepEqual(userOf('console:\n  user:\n    username:\n    password:'), ['seata', ''])
  t.deepEqual(userOf('spring.security.user:\n  name: a\n  password: b'), ['a', 'b'])
  t.deepEqual(userOf('server.port: 0', { CONSOLE_USER_USERNAME: 'a', CONSOLE_USER_PASSWORD: 'b' }), ['a', 'b'])
})

slowTest('the user of the options is an admin, until the access file names people', async (t) => {
  const user = { ...LOOPBACK, consoleUser: 'duty', consolePassword: 'a password' }
  const { status, logIn, port } = await start(t, user)
  t.deepEqual([await status(), await status({}, '/metadata/v1/cluster')], [401, 200])
  t.like(await logIn('duty', 'seata'), { code: '401' })
  const headers = { authorization: (await logIn('duty', 'a password')).data }
  t.like(JSON.parse((await send(port, 'GET', '/ui/settings.json', { headers })).body).user, { role: 'admin' })
  t.like(await (await start(t, { ...user, access: accessFile(t) })).logIn('duty', 'a password'), { code: '401' })
})

test("Seata's public password only discovers servers", async (t) => {
  for (const more of [{}, { access: accessFile(t, { tokens: RULES.tokens }) }]) {
    const { status, logIn, post } = await start(t, { ...NETWORK, consolePassword: 'seata', ...more })
    const { code, data: authorization } = await logIn('seata', 'seata')
    t.is(code, '200')
    t.is(await status({ authorization }, '/metadata/v1/cluster'), 200)
    t.is(await status({}, '/metadata/v1/cluster'), 'access' in more ? 401 : 200)
    for (const path of ['/api/v1/transactions', '/metrics', '/metadata/v1/groups'])
      t.is(await status({ authorization }, path), 401)
    t.is((await post('session', { username: 'seata', password: 'seata' })).status, 401)
  }
  for (const password of ['seata\n', '"seata"']) {
    const { post } = await start(t, { ...NETWORK, consolePassword: password })
    t.is((await post('session', { username: 'seata', password })).status, 401, password)
  }
  const closed = await start(t, { ...NETWORK, access: accessFile(t, { tokens: RULES.tokens }) })
  t.is(await closed.status({ authorization: 'Bearer none' }, '/metadata/v1/cluster'), 401)
})
