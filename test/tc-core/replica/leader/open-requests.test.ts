// Timeouts of requests that wait for a stalled log.
import test from 'ava'
import type { LinkRequest } from '../../../../tc-core/link/contract.ts'
import { type OpenRequest, OpenRequests } from '../../../../tc-core/replica/leader/open-requests.ts'

const NOTHING = Number.POSITIVE_INFINITY

function asked(open: OpenRequests, since: number, waited: number): OpenRequest {
  return open.add({ waited } as LinkRequest, { type: 1 }, since)
}

test('the time that a request has waited at the gateway is subtracted from its timeout, down to a minimum', (t) => {
  const open = new OpenRequests()
  const [fresh, again, late] = [asked(open, 1_000, 0), asked(open, 1_000, 4_000), asked(open, 1_000, 65_535)]
  t.is(open.nextTimeoutAt, 1_050)
  t.deepEqual(open.collectTimedOut(1_049, 1_000), [])
  t.deepEqual(open.collectTimedOut(1_050, 1_000), [late])
  t.true(open.delete(late))
  t.is(open.nextTimeoutAt, 2_000)
  t.deepEqual(open.collectTimedOut(1_999, 900), [])
  t.deepEqual(open.collectTimedOut(2_000, 900), [again])
  t.true(open.delete(again))
  t.false(open.delete(again))
  t.is(open.nextTimeoutAt, 6_000)
  t.deepEqual(open.collectTimedOut(6_000, 900), [fresh])
})

test('a request that waits for RMs does not time out while the log moves; its timeout begins when the log stalls', (t) => {
  const open = new OpenRequests()
  const slow = asked(open, 1_000, 1_000)
  t.deepEqual(open.collectTimedOut(60_000, NOTHING), [])
  t.is(open.nextTimeoutAt, 64_000, 'it may stand still from now on')
  t.deepEqual(open.collectTimedOut(64_000, 63_990), [])
  t.is(open.nextTimeoutAt, 67_990)
  t.deepEqual(open.collectTimedOut(67_990, 63_990), [slow])
})

test('there is no timeout without open requests', (t) => {
  const open = new OpenRequests()
  t.is(open.nextTimeoutAt, NOTHING)
  const request = asked(open, 1_000, 0)
  open.delete(request)
  t.deepEqual(open.collectTimedOut(6_000, 1_000), [])
  t.is(open.nextTimeoutAt, NOTHING)
})
