// The command that sends a test alert.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { runCommand } from '../../support/command.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { Receiver } from './receiver.ts'

test('it shows the answer, and takes the file and the variables of a node', async (t) => {
  const receiver = await Receiver.start(t)
  Object.assign(receiver, { status: 200, answer: () => '{"errcode":0,"errmsg":"ok"}' })
  const file = join(temporaryDirectory(t), 'node.yml')
  writeFileSync(file, 'alertFormat: WeCom\ncluster: shop\nkv: etcd:/data\njoin: n1:7091\n')
  const lines = await runCommand(['test-alert', '--config', file], { SEATA_ALERT_URL: receiver.url })
  t.deepEqual(lines, [
    'Sending a test alert in the format wecom.',
    'The receiver has accepted it: it answers with HTTP 200 and the code 0: {"errcode":0,"errmsg":"ok"}'
  ])
  t.regex(receiver.received[0]!.body, /This is a test alert.*Cluster: shop/)
})

test('it fails with the reason of the receiver, or without a receiver', async (t) => {
  const receiver = await Receiver.start(t)
  Object.assign(receiver, { status: 403, answer: () => 'invalid_token' })
  const run = (...args: string[]) => runCommand(['test-alert', ...args])
  await t.throwsAsync(run('--alert-url', receiver.url), { message: /HTTP 403: invalid_token$/ })
  await t.throwsAsync(run(), { code: 'SEATA_OPTION_INVALID', message: /set SEATA_ALERT_URL/ })
  await t.throwsAsync(run('--alert-url', receiver.url, '--alert-format', 'mail'), { message: /one of auto, json/ })
})
