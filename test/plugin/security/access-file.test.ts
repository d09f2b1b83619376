// The access file, as people write it: mistakes are named, and no message repeats a secret.
import { writeFileSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { NOT_DECODED } from '../../../plugin/config/files/text.ts'
import { parseParticipants } from '../../../plugin/participants/participants-file.ts'
import { openAccessFile } from '../../../plugin/security/access-file.ts'
import { readAccessKeys } from '../../../plugin/security/clients/access-key.ts'
import { silentLog } from '../../support/log.ts'
import { accessFile, RULES } from './access-files.ts'

const logger = silentLog
const [vera] = RULES.users
const [tool] = RULES.tokens

const FILE = `users:
  - name: vera
    role: viewer
    password: "${vera!.password}"
tokens:
  - { name: grafana, role: viewer, hash: "${tool!.hash}" }
open: [health, metrics]
`

function read(t: ExecutionContext, content: string | Buffer) {
  const path = accessFile(t, '')
  writeFileSync(path, content)
  const file = openAccessFile(path, logger)
  t.teardown(() => file.close())
  return file.content
}

test('YAML and JSON, with any line ends and encoding', (t) => {
  const expected = { users: [{ ...vera, name: 'vera' }], tokens: [{ ...tool, name: 'grafana' }] }
  for (const content of [
    FILE,
    FILE.replaceAll('\n', '\r\n'),
    `\ufeff${FILE}`,
    Buffer.from(`# für\n${FILE}`, 'latin1'),
    Buffer.from(`\ufeff${FILE}`, 'utf16le').swap16(),
    Buffer.from(`\ufeff${FILE}`, 'utf16le'),
    JSON.stringify({ ...expected, open: ['health', 'metrics'] })
  ])
    t.like(read(t, content), expected)
  t.deepEqual(read(t, '{}'), {})
})

test('a secret in a file of its own keeps every character, or is refused', (t) => {
  const file = accessFile(t, '')
  const secretIn = (content: string | Buffer) => {
    writeFileSync(file, content)
    return readAccessKeys({ keys: { shop: { file } } }).get('shop')!.secret
  }
  for (const content of ['é\u00a0b\n', '\ufeffé\u00a0b\r\n', Buffer.from('\ufeffé\u00a0b\r\n', 'utf16le')])
    t.is(secretIn(content), 'é\u00a0b')
  for (const content of [Buffer.from('é', 'latin1'), Buffer.from('ab', 'utf16le')])
    t.throws(() => secretIn(content), { message: `the file ${file} ${NOT_DECODED}` })
})

test('the file of participants and its secret files must be text too', (t) => {
  const file = accessFile(t, '')
  const text = `# für\nshop: { url: "http://a/café", secrets: [{ file: ${JSON.stringify(file)} }] }`
  t.throws(() => parseParticipants(Buffer.from(text, 'latin1')), { message: `line 2 ${NOT_DECODED}` })
  writeFileSync(file, 'whsec_', 'utf16le')
  t.throws(() => parseParticipants(Buffer.from(text)), { message: `the file with secret 1 of shop ${NOT_DECODED}` })
})

const MISTAKES = {
  'nothing, which would open everything': ['', /the file is empty/],
  'only a comment': ['# users:\n', /the file is empty/],
  'a name twice': [FILE.replace('grafana', 'vera'), /the name vera is there twice/],
  'a name twice, in another Unicode form': [
    FILE.replace('grafana', '"véra"'.normalize('NFD')).replace('vera', 'véra'),
    /the name véra is there twice/
  ],
  'a token twice, which would have only one of its roles': [
    FILE.replace('open:', `  - { name: deploy, role: admin, hash: "${tool!.hash}" }\nopen:`),
    /the token deploy has the hash of another one/
  ],
  'a secret that begins with a star': [`${FILE}clients:\n  keys:\n    a:\n      secret: *my-secret\n`, /quotes/],
  'a secret that begins with an exclamation mark': [
    `${FILE}clients:\n  keys:\n    a:\n      secret: !my-secret too\n`,
    /line 11.*quotes/
  ],
  'a secret that begins with a bar': [`${FILE}clients:\n  keys:\n    a:\n      secret: |my-secret\n`, /line 11/],
  'a name in ISO-8859-1': [Buffer.from(FILE.replace('vera', 'véra'), 'latin1'), /: line 2 is neither UTF-8 nor/],
  'a tab': [FILE.replace('    role', '\trole'), /[Tt]abs/],
  'a password that is not hashed': [FILE.replace(vera!.password, 'my secret'), /the password of vera is not as/],
  'a token that is not hashed': [FILE.replace(tool!.hash, 'my secret'), /the hash of the token grafana is not as/],
  'an unknown role': [
    FILE.replace('role: viewer', 'role: root'),
    /role must be equal to one of.*: viewer, operator, admin/
  ],
  'an unknown key': [`${FILE}usrs: []\n`, /the file .*: usrs/],
  'an issuer without a host': [
    `${FILE}oidc: { issuer: "https://", clientId: seata, roles: {} }\n`,
    /oidc.issuer is https:\/\/, and that is not a URL/
  ],
  'a number as a name': [FILE.replace('name: vera', 'name: 4711'), /users.0.name must be string/]
} as const

for (const [name, [content, message]] of Object.entries(MISTAKES)) {
  test(`a mistake is named: ${name}`, (t) => {
    const error = t.throws(() => read(t, content), { code: 'SEATA_OPTION_INVALID', message })!
    t.notRegex(error.message, /my.secret|\$scrypt/)
  })
}
