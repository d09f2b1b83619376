// A certificate that will soon expire is an alert and a metric of each kind of process, until its file is replaced.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RedisServer } from '../../kv/redis-server.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { longUnless } from '../../support/long-test.ts'
import { ServerProcess } from '../../support/processes.ts'
import { createCertificate } from '../security/tls/certificates.ts'
import { Receiver } from './receiver.ts'

for (const command of ['start --port 0', 'start --port 0 --peers', 'node --link 127.0.0.1:0'])
  longUnless(command.endsWith('--peers'))(`${command} reports its certificate once`, async (t) => {
    const [folder, receiver] = [temporaryDirectory(t), await Receiver.start(t)]
    const redis = await RedisServer.start()
    t.teardown(() => redis.end())
    const file = join(folder, 'seata.pem')
    const write = (days: number) => {
      const { cert, key } = createCertificate({ days })
      writeFileSync(file, cert + key)
    }
    write(13)
    const flags = [
      '--http-port',
      '0',
      '--kv',
      `redis://127.0.0.1:${redis.port}`,
      '--tls-cert',
      file,
      '--alert-url',
      receiver.url
    ]
    const [, at] = await new ServerProcess(t, [...command.split(' '), ...flags]).line(/HTTP on ([\d.:]+)/)
    const daysLeft = async () => {
      const values = (await (await fetch(`http://${at}/metrics`)).text()).match(/(?<=^seata_certificate_\S+ )\d+/gm)
      return values?.map((seconds) => Math.round((Number(seconds) - Date.now() / 1000) / 86_400))
    }
    const states = () =>
      receiver.received.flatMap(({ message }) => (message.problem === 'default/certificate' ? message.state : []))
    await eventually(() => states().length > 0, 'the alert')
    t.deepEqual(await daysLeft(), [13])
    write(365)
    await eventually(() => states().length > 1, 'its end')
    t.deepEqual(await daysLeft(), [365])
    t.deepEqual(states(), ['open', 'solved'])
  })
