// Bugs in clusters that add and remove fragments.
import { Growth } from '../../tc-core/cluster/automation/growth.ts'
import { ClusterLog } from '../../tc-core/cluster/metadata/cluster-log.ts'
import { Fragment } from '../../tc-core/core/fragment.ts'
import { ALL_HERE } from '../../tc-core/homes/lock-homes.ts'

/** Injects one of them until the returned function is called. */
export function growWrongly(bug: string | undefined, fragments: number): () => void {
  const { lead } = Fragment.prototype
  const { observe } = Growth.prototype
  const { readOn, readToEnd } = ClusterLog.prototype
  if (bug === 'read-to-end') ClusterLog.prototype.readToEnd = readOn
  if (bug === 'first-homes')
    Fragment.prototype.lead = function (now, term) {
      if (this.state.fragment >= fragments) Object.assign(this.settings, { homes: ALL_HERE })
      lead.call(this, now, term)
    }
  if (bug === 'empty-goes')
    Growth.prototype.observe = function (sample, state) {
      const loads = [...sample.loads].map(([fragment, load]) => {
        const finished = state.closed.has(fragment) ? state.decisions.get(fragment)! : 0
        return [fragment, { ...load, finished, lastGuest: -1 }] as const
      })
      observe.call(this, { ...sample, loads: new Map(loads) }, state)
    }
  return () => {
    Object.assign(Fragment.prototype, { lead })
    Object.assign(Growth.prototype, { observe })
    Object.assign(ClusterLog.prototype, { readToEnd })
  }
}
