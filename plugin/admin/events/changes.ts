// Compares two samples ("looks") of a cluster's state, and lists what has changed: leaders, nodes, troubles, the
// protocol, and where transaction groups and tables belong.

import type { Change } from '../../backend/change.ts'
import type { ClusterAnswer, MemberView } from '../api/cluster-view.ts'
import { dependsOnStore, storeDoubts, storeTroubleIn } from '../api/store-doubts.ts'

export interface Look {
  readonly leaders: ReadonlyMap<number, string | null>
  readonly nodes: ReadonlyMap<string, { readonly up: boolean; readonly role: string }>
  /** For each store, the members that lead its shards, or were the last to do so. */
  readonly storeLeaders: ReadonlyMap<string, readonly string[]>
  /** The trouble of each node and store, by its name; empty if it has none. */
  readonly troubles: ReadonlyMap<string, string>
  /** The homes of the tables that have left their first home, by `table (resource)`. */
  readonly tables: ReadonlyMap<string, readonly number[]>
  /** The cluster's protocol version; null if there is no cluster. */
  readonly protocol: number | null
  /** The upstream of each group that was moved; null while that is not known. */
  readonly groups: ReadonlyMap<string, string> | null
}

/** @param before the previous look, which supplies the values for nodes that do not answer */
export function lookAt(cluster: ClusterAnswer, more: Pick<Look, 'protocol' | 'groups'>, before: Look | null): Look {
  const { members, fragments, tables, stores = [] } = cluster
  // Each node knows the roles of all nodes, so one answer is enough.
  const isAnswered = members.some(({ version }) => version !== null)
  const roleOf = ({ name, role }: MemberView) => (isAnswered ? role : (before?.nodes.get(name)?.role ?? role))
  const troubleOf = (member: MemberView) =>
    member.version === null ? before?.troubles.get(member.name) : ownTroubleOf(member)
  const troubles = new Map(members.map((member) => [member.name, troubleOf(member) ?? '']))
  const storeLeaders = new Map(before?.storeLeaders)
  // The fragments are left out, because a change of a fragment's leader is no trouble of the store.
  const doubts = storeDoubts({ ...cluster, fragments: [] })
  for (const { store, trouble, lostBy, members } of stores) {
    const subject = stores.length === 1 ? 'store' : `store ${store}`
    const leaders = members.flatMap(({ name, role }) => (role === 'leader' ? name : []))
    if (leaders.length > 0) storeLeaders.set(subject, leaders)
    troubles.set(subject, lostBy ? `only for ${lostBy.join(', ')}: ${trouble}` : (trouble ?? doubts.get(store) ?? ''))
  }
  const away = tables.filter(({ homes }) => homes.length > 0)
  const homes = new Map(away.map(({ table, resource, homes }) => [`${table} (${resource})`, homes]))
  return {
    tables: isAnswered ? homes : (before?.tables ?? homes),
    leaders: new Map(fragments.map(({ fragment, leader }) => [fragment, leader])),
    nodes: new Map(members.map((member) => [member.name, { up: member.up, role: roleOf(member) }])),
    storeLeaders,
    troubles,
    ...more
  }
}

/** A node's own trouble, without any that it only passes on from a store. */
function ownTroubleOf({ address, trouble, replicas }: MemberView): string | null | undefined {
  // The node in a gateway's own process has no address, and repeats the trouble of its first failing replica.
  const isRepeated = address === '' && replicas?.some((one) => one.trouble !== null && dependsOnStore(one))
  if (trouble && !isRepeated && !storeTroubleIn(trouble)) return trouble
  return replicas?.find((one) => one.trouble !== null && !dependsOnStore(one))?.trouble
}

/** Whether every fragment has a leader and every node is up. From then on, every difference is an event. */
export function isComplete({ leaders, nodes }: Look): boolean {
  return leaders.size > 0 && [...leaders.values()].every(Boolean) && [...nodes.values()].every(({ up }) => up)
}

export function changesBetween(before: Look, after: Look): Change[] {
  return [
    ...storeChanges(before, after),
    ...nodeChanges(before, after),
    ...leaderChanges(before, after),
    ...troubleChanges(before, after),
    ...groupChanges(before, after),
    ...tableChanges(before, after),
    ...(before.protocol === after.protocol || after.protocol === null
      ? []
      : [{ kind: 'upgrade', event: 'confirmed', subject: '', text: String(after.protocol) } as const])
  ]
}

function storeChanges({ storeLeaders: before }: Look, { storeLeaders: after }: Look): Change[] {
  return [...after].flatMap(([subject, leaders]) =>
    leaders
      .filter((name) => before.get(subject)?.includes(name) === false)
      .map((text): Change => ({ kind: 'store', event: 'leader', subject, text }))
  )
}

function nodeChanges({ nodes: before }: Look, { nodes: after }: Look): Change[] {
  const change = (event: string, subject: string): Change => ({ kind: 'node', event, subject, text: '' })
  const left = [...before.keys()].filter((name) => !after.has(name)).map((name) => change('left', name))
  const others = [...after].flatMap(([name, { up, role }]) => {
    const known = before.get(name)
    if (!known) return change('joined', name)
    return [
      ...(known.up === up ? [] : [change(up ? 'back' : 'lost', name)]),
      ...(known.role === role ? [] : [change(role, name)])
    ]
  })
  return [...left, ...others]
}

/** A node that takes over leads several fragments at once: that is one event. */
function leaderChanges({ leaders: before }: Look, { leaders: after }: Look): Change[] {
  const changed = [...after].filter(([fragment, leader]) => before.get(fragment) !== leader)
  return [...Map.groupBy(changed, ([, leader]) => leader)].map(([leader, all]) => ({
    kind: 'leader',
    event: leader === null ? 'no-leader' : 'leads',
    subject: leader ?? '',
    text: all.map(([fragment]) => fragment).join(', ')
  }))
}

function groupChanges({ groups: before }: Look, { groups: after }: Look): Change[] {
  if (!before || !after) return []
  const moved = [...after].filter(([group, place]) => before.get(group) !== place)
  return moved.map(([subject, text]) => ({ kind: 'group', event: 'moved', subject, text }))
}

function tableChanges({ tables: before }: Look, { tables: after }: Look): Change[] {
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((subject): Change[] => {
    const homes = after.get(subject) ?? []
    if (homes.join() === before.get(subject)?.join()) return []
    const event = homes.length === 0 ? 'returned' : homes.length === 1 ? 'moved' : 'spread'
    return [{ kind: 'table', event, subject, text: homes.join(', ') }]
  })
}

/** Only the beginning and the end of a trouble are events, because its wording may change while it lasts. */
function troubleChanges({ troubles: before }: Look, { troubles: after }: Look): Change[] {
  return [...after].flatMap(([subject, text]): Change[] => {
    const known = before.get(subject) ?? ''
    if ((known === '') === (text === '')) return []
    return [{ kind: 'trouble', event: text === '' ? 'ended' : 'began', subject, text: text || known }]
  })
}
