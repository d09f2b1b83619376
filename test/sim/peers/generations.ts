// After a restore, processes are started on the former store by mistake. It must never serve: it would grant the rows
// that the restored one has granted.
import { Restored } from '../../../tc-core/cluster/metadata/store-layout.ts'
import { Breach } from '../../tc-core/core/judge.ts'
import { putRecord } from './age.ts'
import type { Site } from './site.ts'

/** Lasting names, because only such nodes meet those of another generation. */
export const NODES = [1, 2, 3].map((n) => ({ node: `n${n}`, host: `10.0.1.${n}` }))

export async function outdatedStore(site: Site): Promise<void> {
  const { world } = site
  const before = NODES.map((node) => site.start(node))
  await site.serves('after the start')
  await site.settles('after the start')
  for (const peer of before) peer.kill()
  // Late writes arrive.
  await world.pause(4_000)
  const former = Object.assign(site.copy('former'), { isOutdated: true })
  const version = [...site.kv.values.keys()].filter((key) => key.startsWith('{sim:meta}:e:')).length
  putRecord(site.kv.values, 'sim', version + 1, [{ type: Restored.code, generation: 5 }])
  const restored = NODES.slice(1).map((node) => site.start(node))
  await site.serves('after the restore')
  const mistake = async (what: string, ms: number, start: () => unknown) => {
    former.judges.acknowledged = () => world.fail(new Breach(`the former store serves ${what}`))
    start()
    await world.pause(world.scaled(ms))
    for (const peer of former.peers) peer.kill()
  }
  await mistake('a peer with the new store id', 10_000, () => former.start({ storeId: restored[0]!.node.log.fullId }))
  await mistake('beside the cluster', 9_000, () => former.start(NODES[0]))
  await site.serves('beside the former store')
  await site.rests()
  for (const peer of restored) peer.kill()
  await mistake('after the cluster has gone on', 5_000, () => NODES.map((node) => former.start(node)))
}
