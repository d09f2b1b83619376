// `fastify-seata password` and `fastify-seata token`: what they print fits into the access file, and what nobody could log in with is refused.

import { PassThrough } from 'node:stream'
import test from 'ava'
import { readPassword } from '../../../../plugin/commands/secret-commands.ts'
import { hashPassword, isPassword } from '../../../../plugin/security/access/password-hash.ts'
import { findToken } from '../../../../plugin/security/access/tokens.ts'
import { runCommand } from '../../../support/command.ts'
import { slowTest } from '../../../support/slow-test.ts'

/** The hash that the command prints if this is its standard input. */
async function hashOf(input: string): Promise<string> {
  const stream = new PassThrough().end(input) as unknown as NodeJS.ReadStream
  const ask = () => {
    throw new Error('nobody is there to be asked')
  }
  return hashPassword(await readPassword(stream, ask))
}

slowTest('a password is read from the standard input, without the end of the line', async (t) => {
  for (const end of ['', '\n', '\r\n']) t.true(await isPassword(' ünï "x": ', await hashOf(` ünï "x": ${end}`)))
  t.true(await isPassword('ü'.repeat(2_000), await hashOf('ü'.repeat(2_000))))
})

test('a password that is too short, too long, or cannot be typed is refused', async (t) => {
  const refused = (input: string, message: RegExp) =>
    t.throwsAsync(hashOf(input), { code: 'SEATA_OPTION_INVALID', message })
  await refused('', /8 to 2000 characters, and this one has 0/)
  await refused('😀'.repeat(7), /this one has 7/)
  await refused('x'.repeat(2_001), /this one has 2001/)
  await refused('two lines\nof text\n', /one line/)
  await t.throwsAsync(runCommand(['password', '--a good password']), { message: /^the password is not an argument/ })
})

test('the token is found by the hash that is printed with it', async (t) => {
  const printed = await runCommand(['token'])
  const [, token = '', hash = ''] = /^token: (\S+)\nhash: "(\S+)"$/.exec(printed.join('\n'))!
  t.truthy(findToken([{ hash }], token))
  t.is(findToken([{ hash }], `${token}x`), undefined)
  await t.throwsAsync(runCommand(['token', 'grafana']), { message: /one argument too many/ })
})
