// Transactional routes and proxies of the client for Node, with a real Java server.
import { DECISION_CASES } from '../plugin/client/routes/decision-cases.ts'
import { LATE_CASES } from '../plugin/client/routes/late-cases.ts'
import { PROXY_CASES } from '../plugin/client/routes/proxy-cases.ts'
import { RACE_CASES } from '../plugin/client/routes/race-cases.ts'
import { longTest } from '../support/long-test.ts'
import { startJavaServers } from './java-servers.ts'

longTest('file: routes and proxies decide as they do with our coordinator', async (t) => {
  const { host, members } = await startJavaServers(t, 'file')
  for (const [title, run] of Object.entries({ ...DECISION_CASES, ...LATE_CASES, ...RACE_CASES, ...PROXY_CASES })) {
    const attempt = await t.try(title, (inner) => {
      // An attempt has no teardown of its own.
      const context = Object.create(inner, { teardown: { value: t.teardown } })
      return run(context, `${host}:${members[0]!.port}`)
    })
    attempt.commit()
  }
})
