// Runs a generated program on a pool, and notes what the program sees.
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { Dialect } from '../../../../plugin/client/databases/database.ts'
import { realSleep } from '../../../support/eventually.ts'
import { requireIn } from '../at/orms/orms.ts'
import { install } from '../libraries/install.ts'
import { connect, firstValue } from './pools.ts'
import type { Step, Stream } from './program.ts'
import { SPELLINGS } from './spellings.ts'

/** Pauses only vary the order of the work. No verdict depends on their length. */
export const PROGRAM_PAUSE_MS = 16
export const DECLINED = 'the program declines'

const require = requireIn(await install('pg-query-stream', 'pg-copy-streams'))
const [Cursor, QueryStream, copy] = ['pg-cursor', 'pg-query-stream', 'pg-copy-streams'].map((name) => require(name))

const isOurs = ({ code }: any) => /^SEATA_/.test(code)

interface Place {
  readonly on: any
  last?: string
}

export class Run {
  readonly seen: string[] = []
  /** How many steps have not ended. */
  running = 0
  /** How many steps have begun. */
  begun = 0
  /** The program overwrites the arguments of each query right after the call. */
  reusesArguments = false
  reply: () => unknown = () => {}
  /** The step waits if this returns a promise. */
  beforeStep: (index: number) => Promise<unknown> | undefined = () => undefined
  readonly #pool: any
  readonly #dialect: Dialect
  readonly #skipsRelease: boolean

  constructor(pool: unknown, dialect: Dialect, skipsRelease: boolean) {
    this.#skipsRelease = skipsRelease
    this.#pool = pool
    this.#dialect = dialect
  }

  async execute(steps: readonly Step[], place: Place = { on: this.#pool }): Promise<void> {
    this.running++
    try {
      for (const step of steps) {
        const pause = this.beforeStep(this.begun++)
        if (pause) await pause
        await this.#step(step, place)
      }
    } finally {
      this.running--
    }
  }

  async #step(step: Step, place: Place): Promise<unknown> {
    switch (step.type) {
      case 'query': {
        const { query, notes } = step
        const filled = typeof query === 'string' ? query.replace('$last', place.last!) : query
        place.last = await firstValue(place.on, filled, this.reusesArguments)
        return notes && this.seen.push(`${notes}: ${place.last}`)
      }
      case 'pause':
        return realSleep(PROGRAM_PAUSE_MS * (place.on === this.#pool ? 0.5 : 1))
      case 'throw':
        throw new Error(DECLINED)
      case 'reply':
        return this.reply()
      case 'replyAndGoOn':
        return void this.reply()
      case 'inTurn':
        return this.execute(step.steps, place)
      case 'apart':
        return this.execute(step.steps)
      case 'all':
        return Promise.all(step.steps.map((one) => this.execute([one])))
      case 'caught':
        return this.execute(step.steps, place).catch(() => this.seen.push('an error'))
      case 'held': {
        const on = await connect(this.#pool)
        const work = this.execute(step.steps, { on })
        return work.finally(async () => {
          if (this.#skipsRelease && (await work.then(() => false, isOurs))) return
          const cleaning = Promise.resolve(step.cleanUp && firstValue(on, step.cleanUp))
          await cleaning[step.isCareless ? 'then' : 'finally'](() => on.release())
        })
      }
      case 'local':
        try {
          await place.on.query(step.begin)
          await this.execute(step.steps, place)
          return await place.on.query('COMMIT')
        } catch (error) {
          await place.on.query('ROLLBACK')
          throw error
        }
      case 'copyFrom':
        return pipeline(Readable.from(linesOf(step)), place.on.query(copy.from('COPY imported FROM STDIN')))
      default:
        return this.seen.push(`${step.type}: ${await this.#read(step, place.on)}`)
    }
  }

  async #read({ type, trouble, at }: Stream, on: any): Promise<number> {
    const sql = SPELLINGS[this.#dialect][trouble === 'databaseFails' ? 'failingRows' : 'rows']
    if (type === 'copyTo') return Buffer.concat(await on.query(copy.to(`COPY (${sql}) TO STDOUT`)).toArray()).length
    const wanted = trouble === 'stops' || trouble === 'throws' ? at : 1000
    let count = 0
    if (type === 'cursor') {
      const cursor = on.query(new Cursor(sql))
      if (wanted > 0) count = (await cursor.read(wanted)).length
      await cursor.close()
    } else {
      const rows = this.#dialect === 'mysql' ? on.connection.query(sql).stream() : on.query(new QueryStream(sql))
      if (wanted === 0) rows.destroy()
      else for await (const _ of rows) if (++count === wanted) break
    }
    if (trouble === 'throws') throw new Error(DECLINED)
    return count
  }
}

async function* linesOf({ trouble, at }: Stream): AsyncGenerator<string> {
  for (let line = 0; line < (trouble === 'none' ? 200 : at); line++) yield '\\N\n'
  if (trouble === 'databaseFails') yield 'no number\n'
  if (trouble !== 'throws') return
  if (at > 1) await realSleep(PROGRAM_PAUSE_MS)
  throw new Error(DECLINED)
}
