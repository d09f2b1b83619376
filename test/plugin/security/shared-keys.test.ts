// Workers get connections in turn, so the RM of a client is usually at another one than its TM, which has shown the key.
import test from 'ava'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { eventually } from '../../support/eventually.ts'
import { linuxTest } from '../../support/linux-test.ts'
import { rm, signed, startWith, tm } from './clients/clients.ts'

const rulesWith = (secret: string) => ({ allow: [{ keys: ['shop'] }], keys: { shop: { secret } } })
const SECRET = 'the secret'

async function workerWithTm(t: Parameters<typeof startWith>[0]) {
  const worker = await startWith(t, rulesWith(SECRET))
  const client = await worker.from()
  await client.request(tm({ extraData: signed('shop', SECRET) }), { id: 1 })
  return { admission: worker.admission, client }
}

linuxTest('an RM has the key of its TM at another worker, as long as that is connected', async (t) => {
  const [first, second] = [await workerWithTm(t), await startWith(t, rulesWith(SECRET))]
  const registers = async (applicationId = 'orders', address?: string) =>
    (await (await second.from(address)).request(rm('db', { applicationId }), { id: 1 })).identified
  t.false(await registers())
  t.false(JSON.stringify(first.admission.sharedKeys).includes(SECRET))
  second.admission.useKeysOfOthers(first.admission.sharedKeys)
  t.deepEqual(
    [await registers(), await registers('other'), await registers('orders', '127.0.0.2')],
    [true, false, false]
  )
  t.deepEqual(second.admission.sharedKeys, [], 'keys of others are not passed on, or they would never end')
  second.admission.change(rulesWith('another secret'))
  t.false(await registers())
  first.client.destroy()
  await eventually(() => first.admission.sharedKeys.length === 0)
})

for (const [late, secret] of [
  ['hears of the TM', SECRET],
  ['has read the new secret', 'the former secret']
] as const) {
  test(`an RM waits until its worker ${late}`, async (t) => {
    const waits = Promise.withResolvers<void>()
    const second = await startWith(t, rulesWith(secret), {}, null, (ms, then) => {
      waits.resolve()
      return systemRuntime.timer(10 * ms, then)
    })
    const answer = (await second.from()).request(rm('db'), { id: 1 })
    await waits.promise
    second.admission.useKeysOfOthers((await workerWithTm(t)).admission.sharedKeys)
    if (secret !== SECRET) second.admission.change(rulesWith(SECRET))
    t.like(await answer, { identified: true })
  })
}
