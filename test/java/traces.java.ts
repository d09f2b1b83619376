// The page Traces in front of a real Java server, which knows nothing of it.

import test from 'ava'
import { createService, TRANSACTIONAL } from '../plugin/client/routes/service.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { openShop, tracesAt } from '../tracing/shop.ts'
import { closeBrowser, open } from '../ui/browser.ts'
import { startGateway, startJavaServers } from './java-servers.ts'

test.after.always(closeBrowser)

longTest('a slow RM and a lock conflict are found, and the server ignores the reports of our client', async (t) => {
  const port = await startGateway(t, (await startJavaServers(t, 'file')).url)
  const shop = await openShop(t, port)
  await shop.order('earn-points', { rmMs: await shop.longDelay() })
  await shop.conflict('buy-bestseller', 'stock:7')
  const { page, problems } = await open(t, `http://127.0.0.1:${port}/ui/#/traces`)
  t.regex(await page.getByRole('region', { name: 'Rolled back' }).innerText(), /Rolled back because .* was locked/)
  t.regex(await page.locator('.totals').innerText(), /Transactions\s+5\s.*Rolled back\s+1 /s)
  t.regex(
    await page.locator('.coverage').innerText(),
    /^A period has the transactions that ended in it\. Counted in memory since .* began at the gateway/
  )
  await page.locator('.map').getByRole('link', { name: 'stock-service' }).waitFor()
  t.is(await page.locator('.map .resource').count(), 4)
  await page.getByRole('region', { name: 'Slowest' }).getByRole('link', { name: 'earn-points' }).click()
  await page.locator('.verdict .shares li[title=addPoints]').waitFor()
  t.regex(await page.locator('.cause').innerText(), /^stock-service took [\d,]+ of [\d,]+ ms to commit addPoints$/)
  t.is(await page.locator('.span.missing').count(), 0)
  t.deepEqual(problems, [])

  const payment = await createService(t, `127.0.0.1:${port}`, { applicationId: 'payment', trust: () => true })
  payment.app.get('/:status', TRANSACTIONAL, ({ url }, reply) =>
    payment.work().then(() => reply.code(Number(url.slice(1))).send())
  )
  const origin = await payment.listen()
  const { app } = await createService(t, `127.0.0.1:${port}`, { propagateTo: [origin] })
  const { trace } = tracesAt(port)
  app.get('/:status', TRANSACTIONAL, async ({ url }) => {
    // The gateway's copy of the server's list must not keep the transaction open after its end.
    const { xid } = app.seata.current()!
    await eventually(async () => (await trace(xid)).recorded, 'the list of the server')
    return fetch(origin + url)
  })
  for (const url of ['/200', '/402']) await app.inject(url)
  t.deepEqual([await payment.fate(0), await payment.fate(1)], ['committed', 'rolled back'])
  const [paid, declined] = await Promise.all(payment.xids.map(trace))
  t.deepEqual([paid!.state, declined!.state], ['committed', 'rolled-back'])
  t.regex(paid!.spans.map(({ attributes }) => Reflect.get(attributes, 'seata.work')).join(), /&payment=\d/)
  t.regex(declined!.cause.text, /rolled back: HTTP 402 in payment/)
})
