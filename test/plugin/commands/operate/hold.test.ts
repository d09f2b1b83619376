// Settling a hold with the commands: they say what is final, and no phrase confirms the other outcome.
import type { ExecutionContext } from 'ava'
import { MAX_AT_ONCE } from '../../../../plugin/admin/api/inputs.ts'
import { startApp } from '../../../support/app.ts'
import { runCommand } from '../../../support/command.ts'
import { restoredStore } from '../../../support/restored.ts'
import { slowTest } from '../../../support/slow-test.ts'

async function onHold(t: ExecutionContext, orders: number) {
  const { kv, xids } = await restoredStore(t, orders)
  const { app } = await startApp(t, { kv })
  const at = await app.listen({ host: '127.0.0.1', port: 0 })
  const asked: string[] = []
  /** With `answers`, a person sits at the terminal. */
  const run = async (words: string[], answers?: string[]) => {
    const ask = async (question: string) => {
      asked.push(question)
      return answers!.shift()!
    }
    return (await runCommand([...words, '--at', at], {}, answers ? ask : null)).join('\n')
  }
  const undecided = async (): Promise<number> => (await app.inject('/api/v1/overview')).json().hold.undecided
  return { app, xids, run, asked, undecided }
}

slowTest('a declaration is called final, shows the labels, and needs the phrase of its outcome', async (t) => {
  const { app, xids, run, undecided } = await onHold(t, 4)
  const [one = '', ...others] = xids
  for (const action of ['declare', 'skip']) {
    const words = ['tx', action, one, '--outcome', 'committed', '--reason', 'paid']
    t.regex(await run([...words, '--dry-run']), /order=1\b.*The outcome will be: committed\. This is final/s)
    for (const confirm of [one, `${action} rolled-back ${one}`]) {
      await t.throwsAsync(run([...words, '--confirm', confirm]), {
        message: new RegExp(`'${action} committed ${one}'`)
      })
      const payload = { action, outcome: 'committed', reason: 'paid', confirm }
      const answer = await app.inject({ method: 'POST', url: `/api/v1/transactions/${one}/act`, payload })
      t.like(answer.json(), { refused: { code: 'not-confirmed' } })
    }
    for (const confirm of [`${action} 3`, `${action} rolled-back 3`]) {
      const payload = { action, outcome: 'committed', xids: others, reason: 'paid', confirm }
      t.is((await app.inject({ method: 'POST', url: '/api/v1/act', payload })).statusCode, 409)
    }
  }
  t.is(await undecided(), 4)
  await run(['tx', 'skip', one, '--outcome', 'committed', '--reason', 'paid', '--confirm', `skip committed ${one}`])

  const many = ['tx', 'declare', ...xids, '--outcome', 'rolled-back', '--reason', 'unpaid']
  t.regex(await run([...many, '--dry-run']), /order=4\b.*rolled back\. This is final.*'declare rolled-back 4 \w+'/s)
  await t.throwsAsync(run(many, ['declare committed 3']), { message: /nothing was done$/ })
  await t.throwsAsync(run(many, ['declare rolled-back 3']), { message: /^1 of 4 transactions were left/ })
  t.is(await undecided(), 0)
  t.regex(await run(['events']), /action declare rolled-back .* unpaid.*action skip committed .* paid/s)
})

slowTest('more transactions than one batch are settled only by somebody who confirms each batch', async (t) => {
  const { run, asked, undecided, xids } = await onHold(t, MAX_AT_ONCE + 500)
  t.notRegex(await run(['tx', 'list', '--limit', '1500']), /These are the newest/)
  t.regex(await run(['tx', 'list', '--limit', '1499']), /These are the newest 1499 of 1500/)
  const pause = ['tx', 'pause', '--name', 'order', '--reason', 'unclear']
  await t.throwsAsync(run([...pause, '--yes'], []), { message: /^1500 transactions fit, and 1000 is the limit/ })
  t.regex(await run([...pause, '--dry-run'], []), /These are 1 to 1000 of 1500\.\nWithout --dry-run/)
  await t.throwsAsync(run(pause, ['y', 'n']), { message: /1000 transactions were done before it/ })
  t.is(await undecided(), 500)

  asked.length = 0
  const phrases = ['declare committed 1000', 'paid', 'declare committed 500']
  const text = await run(['tx', 'declare', ...xids, '--outcome', 'committed'], phrases)
  t.regex(text, /These are 1 to 1000 of 1500.*These are 1001 to 1500 of 1500/s)
  t.is(asked.length, 3)
  t.is(await run(['tx', 'list']), 'No transaction fits.')
})
