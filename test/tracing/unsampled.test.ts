// What a gateway remembers of the transactions of Java servers that it does not trace.
import test from 'ava'
import { Unsampled } from '../../gateway/tracing/unsampled.ts'

const xidOf = (n: number) => `10.0.0.1:8091:${9867394842858844n + BigInt(n)}`

test('limit: the last 65,536 ids of a server are told apart', (t) => {
  const unsampled = new Unsampled()
  t.false(unsampled.has('a:1:1000000000'))
  for (let n = 0; n <= 65_536; n += 2) unsampled.add(xidOf(n))
  t.deepEqual(
    [0, 1, 2, 65_535, 65_536, 65_538].filter((n) => unsampled.has(xidOf(n))),
    [2, 65_536]
  )
})
