// What Seata's clients need because of their flaws and their age. It is chosen when a connection tells who it is, so
// that no other part of the gateway compares versions.
import type { Dialect } from '../../tc-core/base/fields.ts'
import { V0_7_1, V1_6_0, V1_7_0, V2_1_0, V2_3_0 } from '../../tc-core/wire/messages/version.ts'
import {
  asPlainRollback,
  BY_GO,
  BY_GO_1,
  BY_JAVA_1_5,
  BY_JAVA_1_6,
  FINISHED,
  type Misreading
} from './misread-answers.ts'

export interface Workarounds {
  /** Null if the client understands all answers to commits and rollbacks. */
  readonly misreading: Misreading | null
  /**
   * The client commits even after its own rollback. This function makes an answer that raises no error. See
   * rollbacks.ts.
   */
  readonly afterOwnRollback: ((answer: Buffer) => Buffer) | null
  /** Past the timeout, the client sends a rollback in place of the commit, and reports a success. See rollbacks.ts. */
  readonly rollsBackLate: boolean
  /** Like `rollsBackLate`, but only a long silence makes the client report an error. See go-rollbacks.ts. */
  readonly needsSilence: boolean
  /** The client registers its resources once in its life, over any one of its connections. See go-client.ts. */
  readonly registersOnce: boolean
  /** Over Dubbo or SOFA, the client registers the TCC branches of the services that it calls. See remote-action.ts. */
  readonly registersRemoteActions: boolean
  /** The timeout of the client's sagas is a million times too short. See go-client.ts. */
  readonly shortensSagas: boolean
  /** The client connects again after a reset, but never after an orderly close. */
  readonly needsReset: boolean
  /** The client sends no answer if the commit or rollback of a branch fails. */
  readonly hidesFailures: boolean
  /**
   * The client's status requests ask for Committed instead of Finished if an ended transaction is known to have
   * committed. RocketMQ producers ask as RMs, and discard their message for Finished. Java's TMs, in contrast, wait for
   * Finished.
   */
  readonly wantsCommitted: boolean
  /** The client accepts the answers of a merged request only all at once. */
  readonly needsJointAnswers: boolean
  readonly deletesUndoLogs: boolean
  /** The client cannot read a phase-two call whose texts are larger than this. See call-size.ts. */
  readonly maxCallBytes: number | null
}

/** What the option `answerGoRollbacks` changes for seata-go, whose releases all announce the same version. */
export const WITHOUT_SILENCE: Partial<Workarounds> = { misreading: BY_GO_1, needsSilence: false }

/**
 * @param version 0 if the client has not said it
 * @param isOurs our Node.js client names a version of Java's
 */
export function workaroundsFor(version: number, dialect: Dialect, isTm: boolean, isOurs = false): Workarounds {
  // seata-go is the only client with this dialect.
  const isGo = dialect.shortMsg
  const isOldJava = !isGo && version < V1_7_0
  const isJava16 = isOldJava && version >= V1_6_0
  return {
    misreading: isGo ? BY_GO : isJava16 ? BY_JAVA_1_6 : isOldJava ? BY_JAVA_1_5 : null,
    afterOwnRollback: isGo || isOurs ? null : isOldJava ? () => FINISHED : asPlainRollback,
    rollsBackLate: isJava16,
    needsSilence: isGo,
    registersOnce: isGo,
    registersRemoteActions: !isGo && version < V2_1_0,
    shortensSagas: isGo,
    needsReset: isGo,
    hidesFailures: isGo,
    wantsCommitted: isGo || !isTm,
    needsJointAnswers: version < V2_3_0,
    deletesUndoLogs: version >= V0_7_1 && dialect.version !== 0,
    maxCallBytes: null
  }
}
