// The file of participants: what it may contain, and that no message quotes a secret.
import test from 'ava'
import { MAX_PARTICIPANTS, parseParticipants } from '../../../plugin/participants/participants-file.ts'
import { newSecret, participantsFile } from './services.ts'

const parse = (content: unknown) =>
  parseParticipants(Buffer.from(typeof content === 'string' ? content : JSON.stringify(content)))
const secret = newSecret()
const STOCK = { url: 'https://user:hidden@stock.test/callback', secrets: [secret] }
const many = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`p${i}`, STOCK]))

test('secrets are in the file, in a variable, or in a file of their own', (t) => {
  const file = participantsFile(t, `${newSecret(24)}\n`)
  process.env.TEST_WEBHOOK_SECRET = newSecret(64)
  t.teardown(() => delete process.env.TEST_WEBHOOK_SECRET)
  const { endpoints, secretFiles } = parse(
    `stock:\n  url: ${STOCK.url}\n  secrets: [${secret}, { variable: TEST_WEBHOOK_SECRET }, { file: ${file} }]`
  )
  t.like(endpoints.get('stock'), { url: STOCK.url, timeout: 10_000 })
  t.deepEqual(
    endpoints.get('stock')!.keys.map(({ length }) => length),
    [32, 64, 24]
  )
  t.deepEqual(secretFiles, [file])
  t.deepEqual([parse('{}').endpoints.size, parse(many(MAX_PARTICIPANTS)).endpoints.size], [0, MAX_PARTICIPANTS])
})

test('each mistake is named without its value', (t) => {
  const stock = (changes: object) => ({ stock: { ...STOCK, ...changes } })
  const cases: [unknown, RegExp][] = [
    ['', /a block for each participant/],
    [[STOCK], /a block for each participant/],
    ['{}\n---\n{}', /several documents/],
    [`stock: { secrets: [${secret} }`, /no valid YAML/],
    [many(MAX_PARTICIPANTS + 1), /more than 200/],
    [{ 'a,b': STOCK }, /the name of a participant/],
    [{ [secret]: STOCK }, /the name of a participant/],
    [stock({ [secret]: null }), /only these keys: url, secrets, timeout/],
    [stock({ url: 'ftp://user:hidden@stock.test' }), /stock.url must be/],
    [stock({ url: 'http://user:hidden%@stock.test' }), /login in stock.url must be percent-encoded/],
    [stock({ timeout: 14_001 }), /stock.timeout must be/],
    ...[[], secret, Array(6).fill(secret)].map((secrets): [unknown, RegExp] => [
      stock({ secrets }),
      /a list of 1 to 5/
    ]),
    ...[secret.slice(6), newSecret(23), newSecret(65), `${secret}!`].map((wrong): [unknown, RegExp] => [
      stock({ secrets: [secret, wrong] }),
      /secret 2 of stock must be whsec_/
    ]),
    [stock({ secrets: [{ variable: secret }] }), /the variable with secret 1 of stock is empty/],
    [stock({ secrets: [{ file: secret }] }), /cannot be read: ENOENT/],
    [stock({ secrets: [{ secret }] }), /must be a text/]
  ]
  for (const [content, expected] of cases) {
    const { message } = t.throws(() => parse(content), { message: expected })
    t.false(message.includes('hidden') || message.includes(secret.slice(6, 20)), message)
  }
})
