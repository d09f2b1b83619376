// How many transactions a service with too many failing branches is given.
import test from 'ava'
import { Probation } from '../../../../tc-core/core/model/probation.ts'
import { Retried } from '../../../../tc-core/core/model/retried.ts'

function start() {
  const probation = new Probation()
  let last = 0
  const offer = (now: number) =>
    Array.from({ length: 100 }, () => `${++last}`).filter((xid) => probation.admit(xid, now))
  return { probation, offer }
}

test('one transaction is tried every 10 s, with all its branches', (t) => {
  const { probation, offer } = start()
  t.deepEqual(
    [0, 9_999, 10_000, 3_600_000, 0].map((now) => offer(now).length),
    [1, 0, 1, 1, 1]
  )
  t.true(probation.admit('1', 0))
})

test('only commits of admitted transactions admit more, and new failures end that', (t) => {
  const { probation, offer } = start()
  probation.ended(offer(0)[0]!, false)
  probation.ended('old', true)
  for (const expected of [1, 4, 16]) {
    for (let n = 0; n < 5; n++) probation.failed(`old ${n}`)
    const admitted = offer(0)
    t.is(admitted.length, expected)
    for (const xid of admitted) probation.ended(xid, true)
  }
  for (const [n, xid] of offer(0).entries()) {
    if (n < 5) probation.failed(xid)
    else probation.ended(xid, true)
  }
  t.deepEqual(
    [0, 10_000].map((now) => offer(now).length),
    [0, 1]
  )
})

test('limit: trials that keep failing come to an end', (t) => {
  const retried = new Retried()
  for (let n = 0; n < 21_000; n++)
    if (retried.admit('shop', `${n}`, n * 10_000, 20_000)) retried.add({}, 'shop', `${n}`)
  t.is(retried.size, 20_000)
})
