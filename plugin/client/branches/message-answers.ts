// Answers what operators ask about the messages of this service. However many of them look, the database gets one
// statement at a time, with a pause between rounds. All questions that have come meanwhile share the next round, so no
// answer is older than its question.
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { untraced } from '../../../tc-core/base/untraced.ts'
import {
  type Answer,
  failedAnswer,
  MAX_MESSAGES,
  MAX_ROWS,
  type Question,
  type StoredMessage
} from '../../../tc-core/wire/message-questions.ts'
import { messageOf } from '../common/reasons.ts'
import type { Database } from '../databases/database.ts'
import type { Outbox } from './outbox.ts'
import type { OutboxChores } from './outbox-chores.ts'
import { OutboxSearch } from './outbox-search.ts'

export const ROUND_PAUSE_MS = 400
/** The most different questions in one round, and the most retries at once. */
export const MAX_QUESTIONS = 50
const BUSY = 'too many operators ask at once'

type Kinds = ReadonlyMap<string, { readonly outbox: Outbox; readonly relay: { readonly chores: OutboxChores } }>
type Found = Pick<Answer, 'messages' | 'isCut'>

export class MessageAnswers {
  readonly #kinds: Kinds
  readonly #searches = new Map<Database, OutboxSearch>()
  /** The questions of the next round, by their JSON. */
  #waiting = new Map<string, { readonly question: Question } & PromiseWithResolvers<Found>>()
  #isReading = false
  #retries = 0

  constructor(kinds: Kinds) {
    this.#kinds = kinds
  }

  /** Never rejects. */
  async answer(question: Question): Promise<Answer> {
    const declared = question.names.filter((name) => this.#kinds.has(name))
    if (question.ask === 'names' || this.#kinds.size === 0) return { declared, messages: [] }
    try {
      return {
        declared,
        ...(await untraced(() => (question.ask === 'list' ? this.#list(question) : this.#retry(question))))
      }
    } catch (error) {
      return failedAnswer(messageOf(error))
    }
  }

  async #retry({ names: [name = ''], ids }: Question): Promise<Omit<Answer, 'declared'>> {
    const kind = this.#kinds.get(name)
    if (!kind) throw new Error(`it declares no message ${name}`)
    if (this.#retries >= MAX_QUESTIONS) throw new Error(BUSY)
    this.#retries++
    try {
      const [id] = ids
      const messages = await this.#searchIn(kind.outbox).find(ids.slice(0, 1))
      return { messages, retried: await kind.relay.chores.retry(id === undefined ? undefined : [id, id]) }
    } finally {
      this.#retries--
    }
  }

  #list(question: Question): Promise<Found> {
    const text = JSON.stringify([question.xid, question.ids])
    if (!this.#waiting.has(text) && this.#waiting.size >= MAX_QUESTIONS) throw new Error(BUSY)
    const { promise } = this.#waiting.getOrInsertComputed(text, () => ({ question, ...Promise.withResolvers<Found>() }))
    if (!this.#isReading) void this.#read()
    return promise
  }

  async #read(): Promise<void> {
    this.#isReading = true
    while (this.#waiting.size > 0) {
      const round = [...this.#waiting.values()]
      this.#waiting = new Map()
      try {
        const foundFor = await this.#round(round.map(({ question }) => question))
        for (const { question, resolve } of round) resolve(foundFor(question))
      } catch (error) {
        for (const { reject } of round) reject(error)
      }
      await systemRuntime.sleep(ROUND_PAUSE_MS)
    }
    this.#isReading = false
  }

  async #round(questions: readonly Question[]): Promise<(question: Question) => Found> {
    // Two pools may lead to one table.
    const rows = new Map<string, StoredMessage>()
    let isCut = false
    for (const search of new Set(this.#kinds.values().map(({ outbox }) => this.#searchIn(outbox)))) {
      // Read the known ids before the search for unsent messages. A handler stores the next message of its chain before
      // its own message counts as sent. So if a known message is read as sent, the search finds its successor.
      const read = async (ids: readonly string[]) => {
        for (const row of await search.find([...new Set(ids)].filter((id) => !rows.has(id)))) rows.set(row.id, row)
      }
      await read(questions.flatMap(({ ids }) => ids))
      const unsent = await search.unsent()
      isCut ||= unsent.isCut
      // Read one row more than an answer can hold, because that row shows that the answer is incomplete.
      await read(questions.flatMap(({ xid }) => unsent.ids.get(xid)?.slice(0, MAX_ROWS + 1) ?? []))
    }
    const byXid = Map.groupBy(rows.values(), ({ xid }) => xid)
    return ({ xid, ids }) => {
      // A row that was asked for is never left out, because it would then seem to have expired.
      const { asked = [], others = [] } = Object.groupBy(byXid.get(xid) ?? [], ({ id }) =>
        ids.includes(id) ? 'asked' : 'others'
      )
      others.sort((a, b) => Number(a.error === undefined) - Number(b.error === undefined))
      const messages = [...asked, ...others.slice(0, MAX_MESSAGES)]
      return { messages, ...((isCut || others.length > MAX_MESSAGES) && { isCut: true }) }
    }
  }

  #searchIn({ database, application }: Outbox): OutboxSearch {
    const declared = () => {
      const outboxes = Array.from(this.#kinds.values(), ({ outbox }) => outbox).filter(
        (one) => one.database === database
      )
      return new Map(outboxes.flatMap(({ name, delayedName }) => [name, delayedName].map((stored) => [stored, name])))
    }
    return this.#searches.getOrInsertComputed(database, () => new OutboxSearch(database, application, declared))
  }
}
