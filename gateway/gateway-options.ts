// What a gateway has to be given.
import type { Limits } from '../tc-core/base/limits.ts'
import type { Logger } from '../tc-core/base/logger.ts'
import type { ByteStream, Runtime } from '../tc-core/base/runtime.ts'
import type { Upstream } from '../tc-core/link/contract.ts'
import type { Tracing } from '../tc-core/telemetry/tracing.ts'
import type { Admission } from './clients/admission.ts'

export interface GatewayOptions {
  readonly host: string
  readonly port: number
  /** `host:port` in XIDs. Default: the address that the gateway listens on. */
  readonly advertise?: string
  readonly strategy: string
  /** Transactions begin in the fragment that guards the rows which earlier transactions of the same name locked. */
  readonly nearRows: boolean
  readonly limits: Limits
  /** How long clients are still served when the gateway stops, if other gateways go on (ms). 0: there are no others. */
  readonly drain: number
  /** Asked when no client here waits for an answer any more: whether no other gateway needs the RMs here either. Default: there is none. */
  readonly mayLeave?: () => boolean
  readonly upstream: Upstream
  /** Takes over a connection that speaks HTTP, with the bytes that were read from it. Default: such connections are closed. */
  readonly http?: ((stream: ByteStream, first: Buffer) => void) | undefined
  /** Default: every client may register, and begin as many transactions as the gateway can take. */
  readonly admission?: Admission | null
  readonly logger: Logger
  /** Default: no tracing. */
  readonly tracing?: Tracing | undefined
  /** Days that RMs keep undo logs (Seata's `server.undo.logSaveDays`). */
  readonly undoLogSaveDays: number
  /** Time between two UndoLogDelete messages (ms); Seata's `server.undo.logDeletePeriod`. */
  readonly undoLogDeletePeriod: number
  readonly runtime?: Runtime
}
