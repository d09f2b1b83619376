// The frame with the outcome of a phase-two call: its text is new.

import test from 'ava'
import { Reader, Writer } from '../../../tc-core/base/bytes.ts'
import { OWN_DIALECT } from '../../../tc-core/base/fields.ts'
import { readFields, writeFields } from '../../../tc-core/base/schema.ts'
import { Called } from '../../../tc-core/link/link-frames.ts'

/** As released versions write it, and all that they read. */
const BEFORE = '0000000100000009'

function written(text: string): string {
  const w = new Writer()
  writeFields(Called, w, { type: Called.code, id: 1, outcome: 9, text } as { type: number }, OWN_DIALECT)
  return w.written.toString('hex')
}

test('the text of a failure follows what earlier versions read; without one the frame is theirs', (t) => {
  t.is(written(''), BEFORE)
  t.is(written('é'), `${BEFORE}0002c3a9`)
  for (const text of ['', 'é']) {
    t.like(readFields(Called, new Reader(Buffer.from(written(text), 'hex')), OWN_DIALECT), { outcome: 9, text })
  }
})
