// Clients are not told whether their begin has got a spare XID, but the time in the XID shows it.
import { timeOf } from '../../tc-core/wire/xid.ts'

/** The clocks of two processes on one machine differ by less (ms). */
const CLOCK_DIFFERENCE_MS = 5

/** Whether the XID was made before its begin was sent. Misses a spare that was handed out at once. */
export const isSpare = (xid: string, sentAt: number): boolean => timeOf(xid) < sentAt - CLOCK_DIFFERENCE_MS
