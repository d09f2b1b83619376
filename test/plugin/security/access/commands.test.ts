// `fastify-seata password` and `fastify-seata token`: what they print fits into the access file, and what nobody could log in with is refused.
import { PassThrough } from 'node:stream'
import test from 'ava'
import { passwordCommand, tokenCommand } from '../../../../plugin/commands/secret-commands.ts'
import { isPassword } from '../../../../plugin/security/access/password-hash.ts'
import { findToken } from '../../../../plugin/security/access/tokens.ts'

/** What the command prints if this is its standard input. */
async function hashOf(input: string, args: readonly string[] = []): Promise<string> {
  const printed: string[] = []
  const stream = new PassThrough().end(input) as unknown as NodeJS.ReadStream
  const ask = () => {
    throw new Error('nobody is there to be asked')
  }
  await passwordCommand(args, stream, ask, (text) => void printed.push(text))
  return /^password: "(.*)"\n$/.exec(printed.join(''))![1]!
}

test('a password is read from the standard input, without the end of the line', async (t) => {
  for (const end of ['', '\n', '\r\n']) t.true(await isPassword(' ünï "x": ', await hashOf(` ünï "x": ${end}`)))
  t.true(await isPassword('ü'.repeat(2_000), await hashOf('ü'.repeat(2_000))))
})

test('a password that is too short, too long, or cannot be typed is refused', async (t) => {
  const refused = (input: string, message: RegExp, args?: readonly string[]) =>
    t.throwsAsync(hashOf(input, args), { code: 'SEATA_OPTION_INVALID', message })
  await refused('', /8 to 2000 characters, and this one has 0/)
  await refused('😀'.repeat(7), /this one has 7/)
  await refused('x'.repeat(2_001), /this one has 2001/)
  await refused('two lines\nof text\n', /one line/)
  await refused('a good password', /not an argument/, ['a good password'])
})

test('the token is found by the hash that is printed with it', (t) => {
  const printed: string[] = []
  tokenCommand([], (text) => void printed.push(text))
  const [, token = '', hash = ''] = /^token: (\S+)\nhash: "(\S+)"\n$/.exec(printed.join(''))!
  t.truthy(findToken([{ hash }], token))
  t.is(findToken([{ hash }], `${token}x`), undefined)
  t.throws(() => tokenCommand(['grafana'], () => {}), { message: /one argument too many/ })
})
