// Values that the client keeps on other libraries' objects.
import test from 'ava'
import { attachment } from '../../../../plugin/client/common/attachment.ts'

test('each attachment has its own value on each object, which other code can neither see nor copy', (t) => {
  const [names, ages] = [attachment<object, string>(), attachment<object, number>()]
  const [one, other] = [{}, {}]
  names.set(one, 'first')
  names.set(one, 'second')
  ages.set(other, 2)
  t.deepEqual([names.get(one), names.get(other), ages.get(one), ages.get(other)], ['second', undefined, undefined, 2])
  t.deepEqual([Reflect.ownKeys(one), names.get({ ...one }), names.get(Object.create(one))], [[], undefined, undefined])
})
