// Asks the instances of a service, or the gateways that lead to them, until the answer is known. All instances read the
// same database, so usually only the first is asked. One that hangs delays the answer only a little.
import type { Clock } from '../../tc-core/base/runtime.ts'
import { withDeadline } from '../../tc-core/base/timing.ts'
import type { Inquiry, Question, Reported, Said } from '../../tc-core/wire/message-questions.ts'

/**
 * After this time without an answer, twice as many sources are asked at once (ms). It is longer than the 400 ms for
 * which a healthy instance may pause before it reads its outbox.
 */
export const PATIENCE_MS = 600

export const SILENT: Inquiry = { answers: [], hasSilent: true }

/** @param ms after this time, it resolves with what is known */
export async function inquire(
  clock: Pick<Clock, 'timer'>,
  ms: number,
  { names }: Question,
  sources: readonly (() => Promise<Inquiry>)[]
): Promise<Inquiry> {
  const answers: Said[] = []
  const reported: Reported[] = []
  const end = Promise.withResolvers<void>()
  let unheard = sources.length
  let isOver = false

  const hear = async (source: () => Promise<Inquiry>) => {
    const heard = await source().catch(() => SILENT)
    answers.push(...heard.answers)
    reported.push(...(heard.reported ?? []))
    if (!heard.hasSilent) unheard--
    const good = answers.filter(({ failure }) => failure === undefined)
    if (good.length === 0 || !names.every((name) => good.some(({ declared }) => declared.includes(name)))) return
    isOver = true
    end.resolve()
  }
  const askAll = async () => {
    const asked: Promise<void>[] = []
    for (let count = 1; asked.length < sources.length && !isOver;) {
      const next = sources.slice(asked.length, asked.length + count).map(hear)
      asked.push(...next)
      await withDeadline(clock, PATIENCE_MS, Promise.race([Promise.all(next), end.promise]), () => (count *= 2))
    }
    await Promise.all(asked)
  }
  await withDeadline(clock, ms, Promise.race([askAll(), end.promise]))
  const hasSilent = !isOver && unheard > 0
  isOver = true
  return { answers: [...answers], hasSilent, ...(reported.length > 0 && { reported: [...reported] }) }
}
