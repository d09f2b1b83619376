// How a node without data decides whether to create a cluster of etcd, to join one, or to wait.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { configure } from '../../../plugin/config/config.ts'
import { argumentsOf, environmentFor, ignoredVariables } from '../../../plugin/managed-etcd/arguments.ts'
import { bootstrapMember } from '../../../plugin/managed-etcd/bootstrap.ts'
import { MemberClient } from '../../../plugin/managed-etcd/members.ts'
import { silentLog } from '../../support/log.ts'
import { standInMember } from './stand-in.ts'

const logger = silentLog
const OWN = 'a:1'
const FOUNDERS = [OWN, 'b:1', 'c:1']

/** Answers every request like another node, or like its etcd. Returns its address. */
async function answering(t: ExecutionContext, answer: object): Promise<string> {
  if ('members' in answer) return standInMember(t, () => answer)
  const server = createServer((request, response) => {
    request.resume()
    response.end(JSON.stringify(answer))
  })
  t.teardown(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Resolves with the beginning of the first node in the list, or with the reason why it waits. */
async function beginning(t: ExecutionContext, answers: readonly object[]) {
  const clients = await Promise.all(answers.map((answer) => answering(t, answer)))
  const others = clients.map((client, i) => ({ link: FOUNDERS[i + 1]!, client, peer: client }))
  const own = { link: OWN, client: '127.0.0.1:0', peer: '127.0.0.1:0' }
  const stop = new AbortController()
  return new Promise<{ state?: string; token?: string; reason?: string }>((resolve, reject) => {
    const onWait = (reason: string) => {
      stop.abort()
      resolve({ reason })
    }
    bootstrapMember({
      name: 'a',
      peerUrl: 'http://127.0.0.1:1',
      former: [],
      logger,
      signal: stop.signal,
      onWait,
      topology: { ip: '127.0.0.1', own, others, isShared: false, founders: FOUNDERS },
      etcd: new MemberClient(null),
      protect: () => () => {},
      isReplaced: () => false
    }).then(resolve, (error) => stop.signal.aborted || reject(error))
  })
}

const waiting = (returns: boolean) => ({ waits: FOUNDERS, returns })
const member = (cluster: string) => ({
  header: { cluster_id: cluster, member_id: '1' },
  members: [{ ID: '1', name: cluster }]
})

test('each new cluster has an id of its own, so that members of an earlier one do not take it for theirs', async (t) => {
  const begun = [
    await beginning(t, [waiting(false), waiting(false)]),
    await beginning(t, [waiting(false), waiting(false)])
  ]
  for (const { state, reason } of begun) t.is(state, 'new', reason)
  t.not(begun[0]!.token, begun[1]!.token)
})

test('no cluster begins while a node in the list looks for its former one', async (t) => {
  const { reason } = await beginning(t, [waiting(false), waiting(true)])
  t.regex(reason ?? 'it began', /^c:1 have been in a cluster before/)
})

test('a node joins none of two clusters', async (t) => {
  const { reason } = await beginning(t, [member('7'), member('8')])
  t.regex(reason ?? 'it began', /different etcd clusters.*7 of 7; 8 of 8/)
})

test.serial('variables of etcd cannot move its data or change how it begins', (t) => {
  const refused = [
    'ETCD_WAL_DIR',
    'ETCD_CONFIG_FILE',
    'ETCD_FORCE_NEW_CLUSTER',
    'ETCD_DATA_DIR',
    'ETCD_INITIAL_CLUSTER_TOKEN'
  ]
  const all = [...refused, 'ETCD_HEARTBEAT_INTERVAL', 'ETCD_QUOTA_BACKEND_BYTES']
  t.teardown(() => {
    for (const name of all) delete process.env[name]
  })
  for (const name of all) process.env[name] = '1'
  const own = { link: OWN, client: 'a:2', peer: 'a:3' }
  const topology = { ip: '127.0.0.1', own, others: [], isShared: false, founders: FOUNDERS }
  const args = argumentsOf(configure({ kv: 'etcd:./data' }, 'node'), 'a', topology, '/data')
  const environment = environmentFor(args)
  t.true(args.includes('--quota-backend-bytes=1') && args.includes('--snapshot-count=2000'))
  t.deepEqual(ignoredVariables(args).sort(), refused.toSorted())
  t.deepEqual(
    all.filter((name) => name in environment),
    ['ETCD_HEARTBEAT_INTERVAL']
  )
})
