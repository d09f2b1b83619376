// Who hears that a stream of pg was refused before its turn.
import { Readable } from 'node:stream'
import test from 'ava'
import { queueStream } from '../../../../plugin/client/wrapping/postgres-streams.ts'

/** Resolves with whether the refusal would end a program that does not listen for errors. */
function isUnhandled(transaction: any): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const stream: Readable = Object.assign(new Readable(), {
      handleError: () => resolve(stream.listenerCount('error') === 0)
    })
    queueStream(stream, {}, transaction, () => Promise.reject(new Error('refused')), reject)
  })
}

test('a refused stream is silenced only if its transaction cannot commit', async (t) => {
  t.false(await isUnhandled({ isRollbackOnly: true }))
  t.false(await isUnhandled({ isRollbackOnly: false, outcome: 'rolledBack' }))
  for (const outcome of [undefined, 'committed', 'unknown'])
    t.true(await isUnhandled({ isRollbackOnly: false, outcome }), String(outcome))
  t.true(await isUnhandled(undefined))
})
