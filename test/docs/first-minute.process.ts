// Follows the first tutorials, and the gateway of docs/concepts/deployments.md.
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { connect, startApp } from '../support/app.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { NodeProgram } from '../support/processes.ts'
import { Guide } from './guide.ts'
import { blocksOf, commandsOf, ROOT } from './markdown.ts'

test('the first program prints a commit, a rollback and the address of its console', async (t) => {
  const page = 'docs/tutorials/install.md'
  const folder = temporaryDirectory(t)
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  writeFileSync(join(folder, 'app.mjs'), blocksOf(page, 'js')[0]!)
  const program = new NodeProgram(t, ['--import', join(ROOT, 'examples/from-source.ts'), 'app.mjs'], {}, folder)
  const [output, url] = await program.line(/^.*console: (\S+)\n/s)
  t.is(
    output,
    blocksOf(page, 'text')
      .at(-1)!
      .replace(/:\d+/, `:${new URL(url!).port}`)
  )
  t.regex(await (await fetch(url!)).text(), /<!doctype html>/i)
  const traces = await fetch(new URL('/api/v1/traces', url))
  t.like(await traces.json(), { total: { count: 2 }, causes: { items: [{ subject: 'CARD_EXPIRED' }] } })
})

test('the start prints what the tutorial shows, and SIGTERM to npm stops the server', async (t) => {
  const guide = new Guide(t, { 'npm start': 'npm start -- --kv sqlite:/var/lib/seata' })
  const output = (await guide.run('npm start')) + (await guide.follow('docs/tutorials/java.md'))
  const shapeOf = (text: string) => text.replace(/:\d+/g, ':PORT')
  t.true(shapeOf(output).includes(shapeOf(blocksOf('docs/tutorials/java.md', 'text')[0]!)), output)
  const [npm] = guide.servers
  const code = await npm!.stop()
  await t.throwsAsync(connect(t, npm!), { code: 'ECONNREFUSED' })
  t.is(code, 0)
})

test('the tutorial for Node.js commits, rolls back, and leaves a crashed order to the coordinator', async (t) => {
  const page = 'docs/tutorials/node.md'
  const guide = new Guide(t, {
    'node order': `node --import ${ROOT}/examples/from-source.ts order`,
    '10_000': '600_000'
  })
  const [start, , commit, rollback, crash, list] = commandsOf(page)
  await guide.run(start!)
  const { port, httpPort } = guide.servers[0]!
  guide.write('order.mjs', blocksOf(page, 'js')[0]!.replace('8091', String(port)))
  t.is((await guide.run(commit!)) + (await guide.run(rollback!)), blocksOf(page, 'text')[1]!)
  t.is(await guide.run(crash!), 'cocoa: reserved\n')
  t.regex(await guide.run(`${list} --at 127.0.0.1:${httpPort}`), /Begin .* shop +order +1/)
})

/** Phase two of a commit may come after the response. */
const linesOf = (text: string) =>
  text
    .replace(/transaction \S+/g, 'transaction XID')
    .trim()
    .split(/\s*\n\s*/)
    .sort()

test('the example of a first route prints what its page shows', async (t) => {
  const [shown] = blocksOf('examples/first-route/README.md', 'text')
  const guide = new Guide(t, { 'node examples': 'node --import ./examples/from-source.ts examples' })
  t.deepEqual(linesOf(await guide.run('node examples/first-route/app.ts')), linesOf(shown!))
})

// Our coordinator speaks the protocol of a Java server. test/java has the gateway in front of real ones.
test('a gateway in front of Java servers passes a transaction on', async (t) => {
  const { port } = await startApp(t)
  const guide = new Guide(t, { '10.0.0.5:8091,10.0.0.6:8091': `127.0.0.1:${port}` })
  await guide.run(commandsOf('docs/concepts/deployments.md').find((line) => line.includes('--upstream'))!)
  const [gateway] = guide.servers
  await eventually(async () => (await fetch(`http://127.0.0.1:${gateway!.httpPort}/health`)).ok)
  const client = await connect(t, gateway!)
  await client.registerTM()
  t.is((await client.commit((await client.begin()).xid)).globalStatus, GlobalStatus.Committed)
})
