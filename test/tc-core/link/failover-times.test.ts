// The order that the times of a failover need. In each list, every time is shorter than the next.
import test from 'ava'
import * as ms from '../../../tc-core/link/failover-times.ts'

/** Of an RM's requests, in Seata's Java client. */
const CLIENT_TIMEOUT_MS = 15_000
const THIRD_PLACE_LEADS_MS = ms.PEER_SILENT_MS + ms.COUNTER_STILL_MS + 2 * ms.ELECTION_STEP_MS + ms.CLAIM_MS

const ORDERS = {
  'a node is watched and suspected before its link closes': [
    ms.HEARTBEAT_MS,
    ms.PEER_QUIET_MS,
    ms.PEER_SILENT_MS,
    ms.LINK_SILENT_MS
  ],
  'one missed heartbeat starts no election': [2 * ms.HEARTBEAT_MS, ms.PEER_SILENT_MS],
  'one missed increment does not make a counter still': [
    2 * ms.COUNTER_BEAT_MS + ms.COUNTER_LOOK_MS,
    ms.COUNTER_STILL_MS
  ],
  'a new leader is heard of while its fragment is reserved': [2 * ms.HEARTBEAT_MS, ms.RESERVATION_MS, ms.CLAIM_MS],
  'the side that dials gives up first': [ms.CONNECT_MS, ms.LINK_UP_MS, ms.HELLO_MS],
  'a parked request outlasts an election': [THIRD_PLACE_LEADS_MS, ms.PARK_MS],
  'a request outlasts a frozen link, and is answered before its client gives up': [
    ms.LINK_SILENT_MS,
    ms.PARK_MS,
    ms.OUTAGE_WAIT_MS,
    CLIENT_TIMEOUT_MS
  ]
}

for (const [title, times] of Object.entries(ORDERS))
  test(title, (t) => {
    t.deepEqual(
      times,
      [...new Set(times)].sort((a, b) => a - b)
    )
  })
