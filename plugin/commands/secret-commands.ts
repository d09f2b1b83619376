// `fastify-seata password` and `fastify-seata token`: create the hashes and tokens for the access file.

import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { hashPassword } from '../security/access/password-hash.ts'
import { createToken, hashToken } from '../security/access/tokens.ts'
import { invalid } from '../system/invalid.ts'
import type { Command, Context } from './common/command.ts'

const MIN_PASSWORD = 8
/** The login accepts a password of this length in every Unicode form. */
const MAX_PASSWORD = 2_000

const PASSWORD_HELP =
  'Asks for a password, and prints its hash. Copy the printed line into the access file, which lists who may log in (see the server option --access). In a script, you can pass the password on the standard input.'
const TOKEN_HELP =
  'Creates a token with which a program logs in. The first line of the output is the token, which you give to that program. The second line is the hash of the token. Copy the hash into the access file, which lists who may log in (see the server option --access).'

type Input = NodeJS.ReadStream
type Print = (text: string) => void

export function definePassword(command: Command, { args, terminal }: Context): void {
  command
    .description(PASSWORD_HELP)
    .example('password < password.txt')
    .uncheckedAction(async () => {
      if (args.length > 0)
        throw invalid('the password is not an argument, because others could see it: it is asked for')
      const password = await readPassword(process.stdin, (text) => void process.stderr.write(text))
      terminal.print(`password: "${await hashPassword(password)}"`)
    })
}

export function defineToken(command: Command, { terminal }: Context): void {
  command
    .description(TOKEN_HELP)
    .example('token')
    .action(() => {
      const token = createToken()
      // If both lines are pasted into the file, it is refused: the token does not belong there.
      terminal.print(`token: ${token}\nhash: "${hashToken(token)}"`)
    })
}

export async function readPassword(input: Input, ask: Print): Promise<string> {
  // Editors and `echo` add the end of the line.
  const password = input.isTTY ? await readTwice(input, ask) : (await text(input)).replace(/\r?\n$/, '')
  const { length } = [...password]
  if (length < MIN_PASSWORD || length > MAX_PASSWORD)
    throw invalid(`a password has ${MIN_PASSWORD} to ${MAX_PASSWORD} characters, and this one has ${length}`)
  if (/[\r\n]/.test(password)) throw invalid('a password is one line, because nobody could type more into the login')
  return password
}

async function readTwice(input: Input, ask: Print): Promise<string> {
  const password = await readHidden(input, ask, 'Password: ')
  if ((await readHidden(input, ask, 'Again: ')) !== password) throw invalid('these were two different passwords')
  return password
}

/** Reads a line without echoing it. */
function readHidden(input: Input, ask: Print, question: string): Promise<string> {
  const output = new Writable({ write: (_chunk, _encoding, done) => done() })
  const reader = createInterface({ input, output, terminal: true, historySize: 0 })
  ask(question)
  return new Promise((resolve, reject) => {
    reader.once('line', resolve)
    reader.once('line', () => reader.close())
    // The reader also closes on Ctrl-C and Ctrl-D.
    reader.once('close', () => {
      ask('\n')
      reject(invalid('no password was given'))
    })
  })
}
