// Loaded into a real process of the product: counts its events, and tells them with its CPU time whenever the parent asks.
import { Socket } from 'node:net'
import { isMainThread } from 'node:worker_threads'
import { type Counts, countEvents, type Event, watch } from './counts.ts'

if (isMainThread) {
  const counts: Counts = {}
  const count = (event: Event, n = 1) => void (counts[event] = (counts[event] ?? 0) + n)
  countEvents(count)
  watch(Socket.prototype, 'write', () => count('io'))
  watch(Socket.prototype, 'push', () => count('io'))
  process.on('message', () => {
    const { user, system } = process.threadCpuUsage()
    process.send!({ ...counts, seconds: performance.now() / 1000, cpu: user + system })
  })
}
