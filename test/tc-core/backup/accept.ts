// Accepts a loss on virtual time.

import { type AcceptOptions, acceptLoss } from '../../../tc-core/backup/loss/accept-loss.ts'
import type { Loss, Plan } from '../../../tc-core/backup/loss/plan.ts'
import { openMemory } from '../../../tc-core/storage/memory.ts'
import { syncPacker } from '../../support/sync-packer.ts'
import type { VirtualCluster } from '../cluster/virtual-cluster.ts'

/** Resolves with what the operator was shown, if anything. */
export async function accept(cluster: VirtualCluster, more: Partial<AcceptOptions> = {}): Promise<Loss | undefined> {
  let shown: Loss | undefined
  const options = {
    cluster: 'test',
    first: openMemory(cluster.data),
    further: async () => [],
    by: 'test',
    packer: syncPacker
  }
  const agree = async ({ loss }: Plan) => void (shown = loss)
  await cluster.settle(acceptLoss({ ...options, clock: cluster.machine('10.0.9.1'), agree, ...more }))
  return shown
}
