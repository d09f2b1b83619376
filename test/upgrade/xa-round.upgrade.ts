// The simulator with nodes of 0.6, which finish XA branches one by one, beside ours, which finish them at once.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { simulate } from '../sim/world.ts'
import { longTest } from '../support/long-test.ts'
import { runs } from '../support/runs.ts'
import { checkout } from './released.ts'

const PORT = 'tc-core/storage/common/port.ts'

longTest(
  'XA branches get one decision while leaders of 0.6 and of this version take over from each other',
  async (t) => {
    const folder = checkout('643f1b9')
    // The release must recognize the errors of the simulated store.
    writeFileSync(join(folder, PORT), `export * from '${import.meta.resolve(`../../${PORT}`)}'`)
    const released = await import(join(folder, 'tc-core/node/cluster-node.ts'))
    // The release expects the points of the profile at the store itself.
    const ClusterNode: any = class extends released.ClusterNode {
      constructor({ storage, ...options }: any) {
        super({ ...options, storage: { ...storage, ...storage.profile, primary: undefined } })
      }
    }
    const { stateHash } = await import(join(folder, 'test/support/state.ts'))
    for (let seed = 1; seed <= runs(8, 100); seed++) {
      const { breach, counts } = await simulate({ seed, aim: 'xa-first', released: { ClusterNode, stateHash } })
      t.is(breach, null, `seed ${seed}`)
      t.true(counts.committed! > 0)
    }
  }
)
