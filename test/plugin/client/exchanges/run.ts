// Sends one exchange through one gateway, lets its mishap happen, and notes what the caller and the service saw.
import { randomUUID } from 'node:crypto'
import { eventually, turns } from '../../../support/eventually.ts'
import { Caller } from './caller.ts'
import type { Break, Exchange, Point } from './exchange.ts'
import type { Gateway } from './gateway.ts'
import { beginsTransaction, type Seen, waitsForEvents } from './judge.ts'
import type { Attempt, Ledger } from './ledger.ts'

export async function run(exchange: Exchange, gateway: Gateway, ledger: Ledger, patience?: number): Promise<Seen> {
  const { seed, mishap, answer } = exchange
  const path = `/${randomUUID()}`
  const attempts: Attempt[] = []
  let hadMishap = false
  let isOver = false

  async function reached(point: Point, attempt: Attempt): Promise<Break | undefined> {
    if (point === mishap?.at && attempt === attempts[0]) {
      // Varies how far the gateway has come with what was sent before.
      await turns(seed % 7)
      if (isOver) return
      hadMishap = true
      if (mishap.of === 'caller') caller.hangUp(mishap.how)
      else caller.finishUpload()
      if (mishap.of === 'service') return mishap.how
      if (mishap.of === 'timeout' && beginsTransaction(exchange)) gateway.expire()
      await turns(seed % 11)
    }
    if (point === 'afterBody' && exchange.answersEarly) void turns(seed % 50).then(() => caller.finishUpload())
    const mustStream = !mishap && answer.status < 400 && answer.framing !== 'length' && !waitsForEvents(exchange)
    if (point === 'inBody' && mustStream) await caller.firstBytes
    return undefined
  }

  ledger.visits.set(path, { exchange, attempts, reached })
  const caller = new Caller(exchange, gateway.port, path)
  void caller.answer.then(() => (isOver = true))
  const hangs = await eventually(() => isOver, 'the answer', patience).then(
    () => false,
    () => true
  )
  caller.hangUp('close')
  await turns(20)
  const work: Seen['work'][number][] = []
  for (const attempt of attempts) work.push(await attempt.work)
  ledger.visits.delete(path)
  return { ...(await caller.answer), attempts, work, hadMishap, hangs }
}
