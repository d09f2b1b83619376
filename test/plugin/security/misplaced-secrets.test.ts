// Secrets that were given where something else is expected are refused, and not repeated.
import test from 'ava'
import { configure } from '../../../plugin/config/config.ts'

const SECRET = 'hunter2'
const PEM = `-----BEGIN PRIVATE KEY-----\n${SECRET}\n-----END PRIVATE KEY-----\n`

test('a block in the place of a URL is shown without its values', (t) => {
  for (const given of [{ kv: { password: SECRET } }, { registry: { nacos: { auth: [SECRET] } } }]) {
    const { message } = t.throws(() => configure(given as never, 'start'))
    t.regex(message, /is \{"\w+":"…"\}, but must be/)
    t.false(message.includes(SECRET))
  }
})

test('a private key in the place of its file is refused', (t) => {
  for (const tlsKey of [PEM, Buffer.from(PEM).toString('base64')]) {
    const { message } = t.throws(() => configure({ tlsCert: 'cert.pem', tlsKey }, 'start'))
    t.regex(message, /tlsKey must be the name of a file, not its contents/)
    t.false(message.includes(tlsKey.slice(0, 40)))
  }
})
