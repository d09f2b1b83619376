// The short case of the drill: peers need only what Seata's servers need, and our client does not notice their restart.
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { skipUnless } from '../support/skip.ts'
import { Caller, hasFailed, isCarriedOut } from './caller.ts'
import { CAN_ISOLATE } from './hosts.ts'
import { PEER, poll, Site } from './site.ts'

const declare = skipUnless(CAN_ISOLATE, 'needs root, network namespaces and nftables')

declare('two peers in containers are restarted and cut off', async (t) => {
  const site = new Site(t, PEER)
  await site.start()
  const [first, second] = site.servers
  await first.reports(/2 of 2 answer/)
  const caller = Caller.ofNode('shop', site.apps, { servers: site.addresses(8091), connectTimeout: PATIENCE_MS })
  await caller.works(1)
  t.is(await first.program.stop('SIGTERM'), 0)
  await first.start()
  const calls = [...caller.calls]
  await eventually(() => calls.every(({ result }) => result), 'the end of the calls')
  t.deepEqual(calls.filter(hasFailed), [])
  await eventually(() => calls.every(isCarriedOut), 'phase two')

  second.host.lose(first.host.address, site.store.address)
  await poll(
    async () => /no link to .*10\.0\.0\.21:8091 \(no answer\)/.test(await second.get('/health?probe=ready')),
    'the probe'
  )
  await caller.works(1)
  await poll(() => first.isReady(), 'the other probe')
})
