// Finding the RM for a resource: ids with commas in comma-separated lists, and a search whose cost does not grow with the number of RMs.
import test from 'ava'
import { type Rm, RmSearch } from '../../../tc-core/link/rm-search.ts'
import { ResourceList, splitResourceIds } from '../../../tc-core/wire/resource-list.ts'
import { stopwatch } from '../../support/measuring.ts'
import { slowTest } from '../../support/slow-test.ts'

const ONE = 'jdbc:mysql://a:3306,b:3306/one'
const TWO = 'jdbc:mysql://a:3306,b:3306/two'

function list(...registered: string[]): ResourceList {
  const resources = new ResourceList()
  for (const ids of registered) resources.add(splitResourceIds(ids))
  return resources
}

test('ids with commas are found, registered alone or in a list, also after a repeated registration', (t) => {
  for (const resources of [
    list(ONE, TWO, 'plain'),
    list(`plain,${ONE},x,${TWO}`),
    list('x', `${TWO},${ONE}`, 'plain')
  ]) {
    const again = new ResourceList()
    for (const ids of resources.lists()) again.add(ids)
    const joined = list(resources.lists().flat().join())
    for (const known of [resources, again, joined]) {
      for (const id of [ONE, TWO, 'plain']) t.true(known.has(id), id)
      for (const id of ['jdbc:mysql://c:3306,b:3306/one', 'lain', 'a:3306', '']) t.false(known.has(id), id)
    }
  }
})

test('dropped ids are removed, and ids with the same beginning stay', (t) => {
  for (const resources of [list(ONE, TWO, 'a', 'b'), list(`a,${ONE},b,${TWO}`)]) {
    t.deepEqual(resources.drop(splitResourceIds(ONE)), ['b:3306/one'])
    t.deepEqual(
      [ONE, TWO, 'a', 'b'].map((id) => resources.has(id)),
      [false, true, true, true]
    )
    t.deepEqual(resources.drop(['b', 'a']).sort(), ['a', 'b'])
    t.deepEqual(
      [TWO, 'a', 'b'].map((id) => resources.has(id)),
      [true, false, false]
    )
    resources.drop(splitResourceIds(TWO))
    t.is(resources.size, 0)
    t.deepEqual(resources.lists(), [])
  }
})

class Fake implements Rm {
  readonly resources = new ResourceList()
  readonly clientId: string
  asked = 0
  constructor(clientId: string) {
    this.clientId = clientId
  }
  get usable(): boolean {
    this.asked++
    return true
  }
}

test('an RM is found by a resource id with commas, and by an application name with colons', (t) => {
  const search = new RmSearch<Fake>()
  const [other, same, near] = ['team:bank:10.0.0.1:1', 'team:shop:10.0.0.2:1', 'team:shop:10.0.0.1:2'].map(
    (id) => new Fake(id)
  )
  const find = (anyApplication = false) =>
    search.find({ clientId: 'team:shop:10.0.0.1:1', resourceId: ONE, anyApplication })
  search.add(other!, splitResourceIds(ONE))
  t.is(find(), undefined)
  t.is(find(true), other)
  search.add(same!, splitResourceIds(`x,${ONE}`))
  t.is(find(true), same)
  search.add(near!, splitResourceIds(ONE))
  t.is(find(), near)
  search.drop(near!, splitResourceIds(ONE))
  t.is(find(), same)
  search.remove(same!)
  search.remove(other!)
  t.is(find(true), undefined)
  t.deepEqual([...search.resources()], [])
})

test('an application with several instances offers an action once, or it would be its own rival', (t) => {
  const search = new RmSearch<Fake>()
  for (const id of ['stock:10.0.0.1:1', 'stock:10.0.0.2:1', 'tickets:10.0.0.3:1']) search.add(new Fake(id), ['reserve'])
  t.deepEqual(search.applicationsOffering('reserve').sort(), ['stock', 'tickets'])
})

test('the search examines few RMs, even if a resource or an application has many', (t) => {
  const search = new RmSearch<Fake>()
  const rms = Array.from({ length: 3000 }, (_, i) => new Fake(`${i % 2 ? 'shop' : 'bank'}:10.0.0.${i}:1`))
  for (const [i, rm] of rms.entries()) search.add(rm, ['db', `own-${i}`])
  for (let i = 0; i < 1000; i++) {
    search.find({ clientId: 'shop:10.0.1.1:9', resourceId: 'db', anyApplication: false })
    search.find({ clientId: 'shop:10.0.1.1:9', resourceId: 'own-1', anyApplication: false })
  }
  t.true(rms.reduce((sum, { asked }) => sum + asked, 0) < 5000)
  t.true(Math.max(...rms.slice(2).map(({ asked }) => asked)) <= 1, 'they take turns')
})

slowTest('finding an id with commas takes the same time among thousands of others', (t) => {
  const resources = new ResourceList()
  const ids = Array.from({ length: 10_000 }, (_, i) => splitResourceIds(`jdbc:mysql://a:3306,b:3306/tenant${i}`))
  const within = stopwatch(t)
  for (const id of ids) resources.add(id)
  for (const id of ids) if (!resources.has(id.join())) t.fail(id.join())
  for (const id of ids) resources.drop(id)
  within(1_000)
  t.is(resources.size, 0)
  t.is(resources.bytes, 0)
})

test('an RM whose client id has changed is found by the new one', (t) => {
  const search = new RmSearch<Fake>()
  const rm = { clientId: 'before:10.0.0.1:1', resources: new ResourceList(), usable: true, asked: 0 }
  const find = (clientId: string) => search.find({ clientId, resourceId: 'db', anyApplication: false })
  search.add(rm, ['db'])
  rm.clientId = 'after:10.0.0.1:1'
  search.clientIdChanged(rm, 'before:10.0.0.1:1')
  for (const port of [1, 2]) {
    t.is(find(`after:10.0.0.1:${port}`), rm)
    t.is(find(`before:10.0.0.1:${port}`), undefined)
  }
  search.remove(rm)
  t.is(search.bytes, 0)
})
