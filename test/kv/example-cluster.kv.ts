// examples/cluster works as its README says, on each kind of store.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { runCommand } from '../support/command.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect } from '../support/processes.ts'
import { buildRaftkv, RaftkvServers } from './raftkv-servers.ts'

const EXAMPLE = join(import.meta.dirname, '../../examples/cluster/run.ts')

for (const kind of ['etcd', 'raft', 'a URL']) {
  const declare = kind === 'raft' ? test : longTest
  declare(`on ${kind}, the example survives its kills, shows a trace, and stops everything`, async (t) => {
    const own = kind === 'a URL' ? await RaftkvServers.start(t, buildRaftkv(t)) : null
    const kv = kind === 'etcd' ? [] : ['--kv', own?.url ?? kind]
    const run = spawn(process.execPath, [EXAMPLE, ...kv, '--failover', '--free-ports'], {
      stdio: ['ignore', 'pipe', 'inherit']
    })
    let out = ''
    run.stdout.on('data', (chunk: Buffer) => (out += chunk))
    const exited = once(run, 'close')
    t.teardown(async () => {
      run.kill('SIGTERM')
      await exited
    })
    await eventually(() => out.includes('ready; Ctrl-C') || run.exitCode !== null, 'the failovers', 10 * PATIENCE_MS)
    t.regex(out, own ? /its leader is not killed/ : /killing (\S+), the store's leader.*\1 is started again/s)
    const cluster = (await runCommand(['cluster', '--at', /--at (\S+)/.exec(out)![1]!])).join('\n')
    for (const [, name] of out.matchAll(/^(\S+) +pid \d+ +store on/gm)) t.true(cluster.includes(name!), cluster)
    t.regex(out, /killing (n\d).*\1 is started again.*has survived/s)
    const [done, ...spread] = /(\d+) orders committed \((\d+) on n1, (\d+) on n2, (\d+) on n3(?:, (\d+) on unknown)?\)/
      .exec(out)!
      .slice(1)
    t.is(
      spread.reduce((sum, count) => sum + Number(count ?? 0), 0),
      Number(done)
    )

    const trace = (await runCommand(/tx trace .*/.exec(out)![0].split(' '))).join('\n')
    for (const hop of [/TC\/GlobalBegin/, /BranchCommit stock/, / g\d /, / n\d /, /log\.append/]) t.regex(trace, hop)

    const [a, b] = await Promise.all(
      [...out.matchAll(/Seata on \S+:(\d+)/g)].map(([, port]) => connect(t, { port: Number(port) }))
    )
    await Promise.all([a!.registerTM(), b!.registerTM(), a!.registerRM('wallet')])
    const { xid } = await a!.begin()
    t.is((await a!.register(xid, 'wallet', BranchType.TCC)).resultCode, 1)
    t.is((await b!.commit(xid)).globalStatus, GlobalStatus.Committed)
    for (const client of [a, b]) client!.close()

    const folder = /^data and logs in (.*)$/m.exec(out)![1]!
    t.true(existsSync(folder))
    const logged = () => statSync(join(folder, 'orders.log')).size
    const before = logged()
    await eventually(() => logged() > before, 'further orders')
    run.kill('SIGINT')
    t.deepEqual(await exited, [0, null])
    t.false(existsSync(folder))
    for (const [, pid] of out.matchAll(/pid (\d+)/g)) t.throws(() => process.kill(Number(pid), 0), { code: 'ESRCH' })
  })
}

test('without Go and etcd, the example says what to install', (t) => {
  const { status, stderr } = spawnSync(process.execPath, [EXAMPLE, '--kv', 'raft', '--free-ports'], {
    env: { PATH: '' }
  })
  t.is(status, 1)
  t.regex(String(stderr), /Install Go .* or etcd/)
})
