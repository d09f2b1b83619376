// The access file, as people write it: mistakes are named, and no message repeats a secret.
import { writeFileSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { openAccessFile } from '../../../plugin/security/access-file.ts'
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
    Buffer.from(`\ufeff${FILE}`, 'utf16le'),
    JSON.stringify({ ...expected, open: ['health', 'metrics'] })
  ])
    t.like(read(t, content), expected)
  t.deepEqual(read(t, '{}'), {})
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
