// The audit log with workers: the node of each records what it refuses, and each tells of the logs of all.
import { mkdirSync, readFileSync } from 'node:fs'
import { get } from 'node:http'
import { dirname, join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { AuditHealth } from '../../../plugin/security/audit/audit-log.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { connect } from '../../support/processes.ts'
import { WorkersProcess } from './servers.ts'

const WORKERS = 2

longTest('every worker says that the audit log of one cannot be written, until it can', async (t) => {
  const auditLog = join(temporaryDirectory(t), 'missing', 'audit.log')
  const server = new WorkersProcess(t, WORKERS, 'memory:', ['--audit-log', auditLog, '--separate-applications'])
  const { port, httpPort } = await server.ready()
  /** Each over a connection of its own, so one worker after the other answers. */
  const allSay = async (holds: (audit: AuditHealth) => boolean) => {
    for (let i = 0; i < 2 * WORKERS; i++) {
      const detail = await new Promise((resolve, reject) => {
        const url = `http://127.0.0.1:${httpPort}/health/detail`
        get(url, { agent: false }, (response) => resolve(json(response))).on('error', reject)
      })
      if (!holds((detail as { audit: AuditHealth }).audit)) return false
    }
    return true
  }
  const owner = await connect(t, { port, applicationId: 'shop' })
  const other = await connect(t, { port, applicationId: 'other' })
  await Promise.all([owner.registerTM(), other.registerTM()])
  const { xid } = await owner.begin()
  await other.commit(xid)
  const fails = ({ trouble, waiting }: AuditHealth) => /ENOENT/.test(trouble ?? '') && waiting === 1
  await eventually(() => allSay(fails), 'all tell of the line that waits')

  mkdirSync(dirname(auditLog))
  await eventually(() => allSay(({ trouble, waiting }) => trouble === null && waiting === 0), 'it is written')
  t.like(JSON.parse(readFileSync(auditLog, 'utf8')), { result: 'refused', action: 'global-commit', subject: xid })
})
