// Sizes that depend on each other: the released ones fit, and every pair that does not fit is reported.
import test from 'ava'
import { findSizeConflicts, SIZES, type Sizes } from '../../../tc-core/base/limits.ts'
import { MAX_LINK_FRAME_BYTES } from '../../../tc-core/link/link-frames.ts'
import { MAX_FRAME_BYTES } from '../../../tc-core/wire/frame.ts'

test('the released sizes fit together', (t) => {
  t.deepEqual(findSizeConflicts(SIZES), [])
  t.is(MAX_FRAME_BYTES, SIZES.frame)
  t.is(MAX_LINK_FRAME_BYTES, SIZES.linkFrame)
})

const CASES: readonly (readonly [string, Partial<Sizes>, RegExp])[] = [
  ['a longer text', { text: 2 ** 15 }, /length of a text/],
  ['a larger branch', { branch: 640 * 1024 }, /a branch with all its names/],
  ['more ids at once', { branchIds: 100_000 }, /list of branch ids/],
  ['a smaller record', { record: 640 * 1024 }, /an effect, and the small ones/],
  ['a larger record', { record: 1536 * 1024 }, /a record is one value/],
  ['a larger chunk', { chunk: 2 * 1024 * 1024 }, /a chunk is one value/],
  ['a store that takes less', { storeRequest: 1024 * 1024 }, /written with one request/],
  ['larger frames of clients', { frame: 9 * 1024 * 1024 }, /what a client sent/],
  ['smaller frames between processes', { linkFrame: 512 * 1024 }, /followers get a record/]
]

for (const [name, change, why] of CASES) {
  test(`${name}: the process refuses to start and says why`, (t) => {
    t.regex(findSizeConflicts({ ...SIZES, ...change }).join('; '), why)
  })
}
