// The command `test-alert`: sends one alert as a coordinator with the same options would, and shows the answer.

import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import type { Alert } from '../alerts/alert.ts'
import { deliver, unusedSecret } from '../alerts/delivery.ts'
import { formatOf } from '../alerts/formats.ts'
import { FORMAT_NAMES } from '../config/options/options.ts'
import { invalid } from '../system/invalid.ts'
import { readArguments } from './common/arguments.ts'
import type { Command, Context } from './common/command.ts'

const HELP =
  'Sends a test alert, and shows what the receiver answers. The exit code is 1 if the receiver does not accept the alert.'

/** The command accepts all options of `start`, so arguments.ts reads its flags. */
export function defineTestAlert(command: Command, context: Context): void {
  command
    .description(HELP)
    .example('test-alert --config seata.yml')
    .option('--alert-url <URL>', 'the receiver (SEATA_ALERT_URL)')
    .option('--alert-format <NAME>', `one of auto, ${FORMAT_NAMES.join(', ')} (SEATA_ALERT_FORMAT)`)
    .option('--alert-secret <TEXT>', 'the secret that signs the alert (SEATA_ALERT_SECRET)')
    .option('--config <FILE>', "read these options from a coordinator's configuration file (SEATA_CONFIG)")
    .uncheckedAction(() => sendTestAlert(context))
}

/** Rejects if the receiver does not accept the alert. */
async function sendTestAlert({ args, env, terminal: { print } }: Context): Promise<void> {
  // The variables or the file may be those of a node, with a store that `start` would refuse.
  const { config } = readArguments('start', ['--kv', 'memory:', ...args], env)
  const { alertUrl: url, alertFormat: format, alertSecret: secret, cluster, consoleUrl } = config
  if (url === '') throw invalid('there is no receiver: set SEATA_ALERT_URL or --alert-url')
  const to = { url, format, secret }
  const now = new Date()
  const alert: Alert = {
    id: randomUUID(),
    problem: `${cluster}/test`,
    state: 'open',
    title: 'This is a test alert',
    text: 'Nothing is wrong. It was sent with the command fastify-seata test-alert.',
    cluster,
    since: now.toISOString(),
    at: now.toISOString(),
    subjects: [],
    count: 0,
    sender: config.name || hostname(),
    ...(consoleUrl !== '' && { console: consoleUrl })
  }
  const warning = unusedSecret(to)
  if (warning) print(warning)
  print(`Sending a test alert in the format ${formatOf(to).name}.`)
  // The request itself does not keep the process alive.
  const keepAlive = setInterval(() => {}, 1_000)
  const { isAccepted, text } = await deliver(to, alert, now.getTime())
  clearInterval(keepAlive)
  if (!isAccepted) throw new Error(`the receiver has not accepted it: ${text}`)
  print(`The receiver has accepted it: ${text}`)
}
