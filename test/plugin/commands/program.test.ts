// How the commands for operators read their arguments: what they send, and what they refuse before they send anything.
import test, { type ExecutionContext } from 'ava'
import Fastify from 'fastify'
import { runCommand } from '../../support/command.ts'

/** Starts a server that records the bodies of requests. `run` points a command at it. */
async function start(t: ExecutionContext) {
  const bodies: unknown[] = []
  const app = Fastify()
  t.teardown(() => app.close())
  app.all('/*', async ({ url, body }) => {
    // A command may first ask what kind of process this is.
    if (!url.startsWith('/health')) bodies.push(body)
    return '{"progress":"done"}\n'
  })
  const at = await app.listen({ host: '127.0.0.1', port: 0 })
  const run = (command: string, ...args: string[]) =>
    runCommand([...command.split(' '), '--at', at, ...args], { SUDO_USER: 'ann' })
  return { bodies, run }
}

test('the last of repeated flags counts, except for --gone, and all after -- is an argument', async (t) => {
  const { bodies, run } = await start(t)
  const flags = ['--to=x', '--to', 'nodes', '--gone', 'a', '--gone=b', '--reason=-1', '--dry-run']
  t.deepEqual(await run('move', 'g', ...flags, '--', '--by', '-5'), ['done'])
  t.like(bodies, [
    { groups: ['g', '--by', '-5'], to: 'nodes', gone: ['a', 'b'], reason: '-1', dryRun: true, by: 'ann' }
  ])
})

test('wrong arguments are refused without a request, and without showing a secret', async (t) => {
  const { bodies, run } = await start(t)
  const cases: [command: string, args: string[], message: RegExp][] = [
    ['tx rollback', ['x', '--yes', '--reason', '--dry-run'], /^--reason needs a value/],
    ['tx list', ['--limit'], /--limit .*missing/],
    ['tx list', ['--older-than=-5m'], /^-5m is no duration/],
    ['tx list', ['--older-than', '5M'], /^5M is no duration/],
    ['tx list', ['--at='], /^--at is , but must be HOST:PORT/],
    ['tx list', ['--tokn=hidden'], /^unknown option '--tokn=…'/],
    ['tx list', ['-phidden'], /^unknown option '-p…'$/],
    ['tx list', ['--jsn'], /^unknown option '--jsn' \(Did you mean --json\?\)$/],
    ['tx list', ['--token', 'a', 'hidden'], /^there is one argument too many$/],
    ['cluster', ['--cluster-key', 'a', 'hidden'], /^an argument is neither set nor events$/],
    ['cluster', ['set', 'replicas=1', '--token', 'a', 'hidden'], /^an argument must be NAME=NUMBER/],
    ['drain', [], /^one NAME of a node is needed$/],
    ['drain', ['-5'], /^unknown option '-5'$/],
    ['leave', ['a', 'b'], /^b is one argument too many$/],
    ['confirm-upgrade', ['a'], /^a is one argument too many$/],
    ['move', ['--to', 'nodes'], /^name at least one transaction group$/]
  ]
  for (const [command, args, message] of cases) {
    const error = await t.throwsAsync(run(command, ...args), { code: 'SEATA_OPTION_INVALID', message })
    t.notRegex(error.message, /hidden/)
  }
  t.deepEqual(bodies, [])
})

test('--help wins over mistakes, and that of tx lists the flags of all its commands once', async (t) => {
  const { run } = await start(t)
  const help = await run('tx list', '--nonsense', '--reason', '-h')
  for (const flag of ['--at', '--ended', '--outcome', '--key', '--confirm'])
    t.is(help.filter((line) => line.startsWith(`  ${flag} `)).length, 1, flag)
})
