// Every message in every form: values generated from its schema survive encoding and decoding, and a truncated body is reported as incomplete.
import test from 'ava'
import * as fc from 'fast-check'
import { Reader, ShortInput, Writer } from '../../../tc-core/base/bytes.ts'
import type { Dialect } from '../../../tc-core/base/fields.ts'
import { type AnyMessage, skipFields } from '../../../tc-core/base/schema.ts'
import * as m from '../../../tc-core/wire/messages/index.ts'
import { hex } from './frames.ts'
import { dialects, messageOf, normal, runs } from './generate.ts'

function write(message: AnyMessage, d: Dialect, w = new Writer(1024)): Buffer {
  m.writeBody(w, message, d)
  return Buffer.from(w.written)
}

function thrownBy(run: () => unknown): unknown {
  try {
    run()
  } catch (error) {
    return error
  }
  return undefined
}

for (const t of m.messages.schemas) {
  test(`${t.name}: random messages can be encoded and decoded in every dialect, and encode to the same bytes again`, async (a) => {
    for (const d of dialects) {
      const roundTrip = (message: AnyMessage) => {
        const body = write(message, d)
        const r = new Reader(body)
        const read = m.readBody(r, d)
        a.is(r.left, 0)
        a.deepEqual(read, normal(message, d))
        a.true(write(read, d).equals(body))
      }
      await fc.assert(fc.property(messageOf(t), roundTrip), runs(60))
    }
  })

  test(`${t.name}: a body that is truncated at any byte is reported as incomplete`, async (a) => {
    for (const d of dialects) {
      const cutShort = (message: AnyMessage) => {
        const body = write(message, d)
        // For long texts, test only the beginning and the end.
        for (let n = 0; n < body.length; n = n === 400 && body.length > 800 ? body.length - 400 : n + 1) {
          const error = thrownBy(() => m.readBody(new Reader(body, 0, n), d))
          if (!m.isBadBody(error) || error !== ShortInput.instance) throw error ?? new Error(`${n} bytes are enough`)
        }
      }
      await fc.assert(fc.property(messageOf(t), cutShort), runs(10))
    }
    a.pass()
  })
}

for (const t of m.messages.schemas.filter((t) => t.entries.every(([, field]) => !field.when) && !t.sized)) {
  test(`${t.name}: skipping its fields moves as far as reading them`, async (a) => {
    const skip = (message: AnyMessage) => {
      const body = Buffer.concat([write(message, { version: 1, shortMsg: false }), hex('ffff')])
      const r = new Reader(body, 2)
      skipFields(t, r)
      return r.left === 2
    }
    await fc.assert(fc.property(messageOf(t), skip), runs(100))
    a.pass()
  })
}

test('a writer that has to grow writes what a large one does', async (t) => {
  const growing = fc.property(
    fc.constantFrom(...m.messages.schemas).chain(messageOf),
    fc.constantFrom(0, 1, 2),
    (said, v) => {
      const d = { version: v as 0 | 1 | 2, shortMsg: false }
      return write(said, d, new Writer(1)).equals(write(said, d, new Writer(512 * 1024)))
    }
  )
  await fc.assert(growing, runs(500))
  t.pass()
})
