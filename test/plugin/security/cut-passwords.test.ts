// Passwords in URLs that have no `@` are not shown either. A URL without quotes ends where a comment begins, which may be within its password.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { readArguments } from '../../../plugin/commands/common/arguments.ts'
import { withoutLogin } from '../../../tc-core/base/secrets.ts'
import { readEtcdUrl } from '../../../tc-core/storage/etcd/address.ts'
import { parseRedisUrl } from '../../../tc-core/storage/redis/url.ts'
import { temporaryDirectory } from '../../support/directory.ts'

const HEAD = 'hunter2'

test('neither the logged options nor their refusal show a password that a comment has cut off', (t) => {
  const folder = temporaryDirectory(t)
  const said = (name: string, text: string) => {
    writeFileSync(join(folder, name), text)
    try {
      return JSON.stringify(readArguments('start', ['--config', join(folder, name)], {}).given)
    } catch (error) {
      return (error as Error).message
    }
  }
  const starts = { kv: 'redis://', upstream: 'java:file://', registry: 'nacos://', consoleUrl: 'https://' }
  for (const [key, start] of Object.entries(starts)) {
    for (const login of [`u:${HEAD}`, `:${HEAD}`, `u:a/${HEAD}`, `u:a,${HEAD}`]) {
      t.false(said('own.yml', `${key}: ${start}${login} #rest@a:1\n`).includes(HEAD), `${key} ${login}`)
    }
    t.false(said('own.conf', `store {\n}\n${key} = ${start}u:${HEAD}#rest@a:1\n`).includes(HEAD), key)
  }
})

test('stores refuse such a URL with a hint', (t) => {
  for (const read of [() => parseRedisUrl(`redis://:${HEAD}`), () => readEtcdUrl(`etcd://root:${HEAD}`)]) {
    const { message } = t.throws(read)
    t.regex(message, /put the URL in quotes/)
    t.false(message.includes(HEAD))
  }
})

test('URLs without a login are shown as they are', (t) => {
  for (const url of ['redis://a', 'etcd://a:1,b:2', 'etcds://[::1]:1?ca=c:/x', 'java:db://a:1/', 'http://a:1 http://b'])
    t.is(withoutLogin(url), url)
})

test('a connection string with the password among its addresses is refused, and does not show it', (t) => {
  for (const rest of [`a:6380,password=${HEAD},ssl=True`, `a:1 password=${HEAD}`, `a?pass=${HEAD}`]) {
    t.false(withoutLogin(rest).includes(HEAD), rest)
    for (const read of [() => parseRedisUrl(`redis://${rest}`), () => readEtcdUrl(`etcd://${rest}`)])
      t.false(t.throws(read).message.includes(HEAD), rest)
  }
})
