// Runs the clients with a cluster: all scenarios while nodes are killed, and clients that discover the gateways.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ClusterUnderTest } from './cluster.ts'
import type { JavaClient } from './java-client.ts'
import { runClient, type Stage } from './stage.ts'

/** Output of the program while a transaction is open. After each of these lines, the leader of the newest transaction is killed. Rounds alternate. */
const KILL_AFTER: readonly (readonly string[])[] = [
  ['ok at: undo logs before the commit', 'ok timeout: accounts are changed before the timeout'],
  ['ok tm: status after begin', 'ok lock: waiter is refused the row']
]
/** Scenarios that only run with a single coordinator. */
const NOT_HERE = ['xa', 'saga', 'dirty', 'reconnect']
/** The first major version whose clients support the registry. */
const RAFT_SINCE = 2

/** Runs all scenarios with both gateways in the client's list, and kills leaders of open transactions. */
export async function runAtCluster(
  client: JavaClient,
  stage: Stage,
  cluster: ClusterUnderTest,
  skipped: readonly string[],
  round: number
): Promise<void> {
  const waiting = new Set(KILL_AFTER[round % KILL_AFTER.length])
  const killed: string[] = []
  const begun = new Set<string>()
  const since = Date.now()
  try {
    await runClient(
      client,
      stage,
      {
        name: 'cluster',
        feature: 'cluster',
        coordinator: cluster.grouplist,
        skipped: [...skipped, ...NOT_HERE]
      },
      {
        begun: (xid) => {
          begun.add(xid)
          cluster.setTarget(xid)
        },
        line: (text) => {
          const reached = [...waiting].find((start) => text.startsWith(start))
          if (reached === undefined) return
          waiting.delete(reached)
          const node = cluster.killTarget()
          if (node !== null) killed.push(`${node} after "${reached}"`)
        }
      }
    )
  } finally {
    await cluster.recover()
  }
  const what = `cluster: nodes were killed while ${client.version} ran, and nothing is left over: ${killed.join(', ') || 'none'}`
  stage.tally.check(killed.length > 0, what)
  const { transactions, complaints } = await cluster.traces(since, begun)
  const told = `tracing: a valid trace for each of ${transactions} transactions, although the client does no tracing`
  stage.tally.check(
    transactions === begun.size && complaints.length === 0,
    [told, ...complaints.slice(0, 5)].join('; ')
  )
}

/** Configures a client with only the HTTP address of one gateway. Version 2.0 reads it from the configuration, so both are in the same file. */
function registryFolder(folder: string, serverAddr: string): string {
  const path = join(folder, 'raft-registry')
  mkdirSync(path, { recursive: true })
  const registry = `registry {\n  type = "raft"\n  raft {\n    serverAddr = "${serverAddr}"\n  }\n}\n`
  const config = 'config {\n  type = "file"\n  file {\n    name = "registry.conf"\n  }\n}\n'
  const service = 'service {\n  vgroupMapping.default_tx_group = "default"\n}\n'
  writeFileSync(join(path, 'registry.conf'), registry + config + service)
  return path
}

/** Runs all scenarios with a client that knows one gateway and discovers the other. */
export async function runDiscovery(
  client: JavaClient,
  stage: Stage,
  cluster: ClusterUnderTest,
  skipped: readonly string[]
): Promise<void> {
  if (Number.parseInt(client.version, 10) < RAFT_SINCE) return stage.matrix.notOffered(client.version, 'registry raft')
  // The client knows the gateway that it does not use, and learns the other address from it.
  const given = await cluster.firstChoice()
  const [gateway, control] = [cluster.address(given), cluster.control(1 - given)]
  console.log(`seata-all ${client.version} at the same cluster, registry.type = "raft", knows only HTTP ${control}`)
  const used = new Set<string>()
  await runClient(
    client,
    stage,
    {
      name: 'raft',
      feature: 'registry raft',
      coordinator: control,
      registry: registryFolder(stage.folder, control),
      skipped: [...skipped, ...NOT_HERE]
    },
    { begun: (xid) => used.add(xid.slice(0, xid.lastIndexOf(':'))) }
  )
  await cluster.recover()
  stage.tally.check([...used].join() === gateway, `discovery names ${gateway}, and transactions began at ${[...used]}`)
}
