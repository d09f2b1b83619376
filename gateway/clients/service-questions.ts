// Asks the services that are connected to this gateway about their messages, and takes their answers.
import type { Clock } from '../../tc-core/base/runtime.ts'
import { withDeadline } from '../../tc-core/base/timing.ts'
import { HTTP_APPLICATION } from '../../tc-core/wire/client-id.ts'
import {
  type AsksServices,
  asAnswer,
  type Inquiry,
  MAX_MESSAGES,
  type Question,
  type Reported
} from '../../tc-core/wire/message-questions.ts'
import { Codec, MessageType } from '../../tc-core/wire/messages/codes.ts'
import { QUESTION, readNumbered, writeNumbered } from '../../tc-core/wire/question-frames.ts'
import type { ClientSession } from './client-session.ts'
import { inquire, SILENT } from './inquire.ts'
import type { ServiceReports } from './service-reports.ts'

/** How long a gateway waits for its instances (ms). A retry of many messages may take longer than a look. */
export const waitFor = ({ ask }: Question): number => (ask === 'retry' ? 10_000 : 1_500)
/** The most questions that one connection has open. */
export const MAX_OPEN = 500

export class ServiceQuestions implements AsksServices {
  readonly #clock: Pick<Clock, 'timer'>
  readonly #reports: Pick<ServiceReports, 'reported'>
  /** The connections that take questions, each with the receivers of its open ones by number. */
  readonly #connected = new Map<ClientSession, Map<number, (heard: Inquiry) => void>>()
  #lastNumber = 0

  constructor(clock: Pick<Clock, 'timer'>, reports: Pick<ServiceReports, 'reported'>) {
    this.#reports = reports
    this.#clock = clock
  }

  offer(session: ClientSession): void {
    if (!this.#connected.has(session)) this.#connected.set(session, new Map())
  }

  take(session: ClientSession, body: Buffer): void {
    const open = this.#connected.get(session)
    const frame = open?.size ? readNumbered(body) : null
    if (!frame) return
    open!.get(frame.number)?.({ answers: [{ ...asAnswer(frame.value), instance: session.clientId }], hasSilent: false })
  }

  closed(session: ClientSession): void {
    for (const receive of this.#connected.get(session)?.values() ?? []) receive(SILENT)
    this.#connected.delete(session)
  }

  async applications(): Promise<string[]> {
    const all = new Set(this.#connected.keys().map(({ client }) => client!.applicationId))
    all.delete(HTTP_APPLICATION)
    return [...all]
  }

  async ask(application: string, question: Question, instance?: string): Promise<Inquiry> {
    const sessions = this.#connected
      .keys()
      .filter(({ client, clientId }) => client!.applicationId === application && (instance ?? clientId) === clientId)
    const sources = Array.from(sessions, (session) => () => this.#askOne(session, question))
    const heard = await inquire(
      this.#clock,
      waitFor(question),
      question,
      instance === undefined ? sources : sources.slice(0, 1)
    )
    if (question.ask !== 'list' || heard.answers.some(({ failure }) => failure === undefined)) return heard
    const reported = this.#reported(application, question).slice(0, MAX_MESSAGES)
    return { ...heard, ...(reported.length > 0 && { reported }) }
  }

  /**
   * The messages of a transaction among the examples that its service has reported. The client of 3.0.0 gives no XID
   * with an example, so its examples are matched against the ids in the question instead.
   */
  #reported(application: string, { xid, ids }: Question): Reported[] {
    const leftovers = this.#reports.reported.flatMap((one) => (one.application === application ? one.leftovers : []))
    return leftovers.flatMap(({ kind, source: name, examples, heardMsAgo }) =>
      examples
        .filter((one) => kind === 'messages' && (one.xid === undefined ? ids.includes(one.id) : one.xid === xid))
        .map(({ id, error }) => ({ id, name, error, heardMsAgo }))
    )
  }

  async #askOne(session: ClientSession, question: Question): Promise<Inquiry> {
    const open = this.#connected.get(session)
    if (!open || open.size >= MAX_OPEN || !session.usable) return SILENT
    const number = (this.#lastNumber = (this.#lastNumber + 1) >>> 0)
    const { promise, resolve } = Promise.withResolvers<Inquiry>()
    const header = { version: 1, messageType: MessageType.OneWay, codec: Codec.Seata, compressor: 0, id: 0 } as const
    session.send(header, writeNumbered(QUESTION, number, question))
    open.set(number, resolve)
    return withDeadline(this.#clock, waitFor(question), promise, () => SILENT).finally(() => open.delete(number))
  }
}
