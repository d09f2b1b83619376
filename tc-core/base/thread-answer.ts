// The one answer that a thread gives to its parent. Others post on the same port, such as Node.js itself with
// `--watch`.
import { parentPort, type Worker } from 'node:worker_threads'

export function answerParent(answer: unknown): void {
  parentPort!.postMessage({ seataAnswer: answer })
}

export function onAnswer<T>(worker: Worker, then: (answer: T) => void): void {
  worker.on('message', (message?: { seataAnswer?: T } | null) => {
    if (message?.seataAnswer !== undefined) then(message.seataAnswer)
  })
}
