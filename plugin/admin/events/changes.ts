// What has changed in a cluster between two looks at it: leaders, nodes, troubles, the protocol, and where transaction groups and tables belong.

import type { Change } from '../../backend/change.ts'
import type { ClusterAnswer, MemberView } from '../api/cluster-view.ts'

export interface Look {
  readonly leaders: ReadonlyMap<number, string | null>
  readonly nodes: ReadonlyMap<string, { readonly up: boolean; readonly role: string }>
  /** By node. */
  readonly troubles: ReadonlyMap<string, string>
  /** The homes of the tables that have left their first one, by `table (resource)`. */
  readonly tables: ReadonlyMap<string, readonly number[]>
  /** Null if there is no cluster. */
  readonly protocol: number | null
  /** The upstream of each group that was moved; null while that is not known. */
  readonly groups: ReadonlyMap<string, string> | null
}

/** @param before tells what nodes that do not answer said last */
export function lookAt(
  { members, fragments, tables }: ClusterAnswer,
  more: Pick<Look, 'protocol' | 'groups'>,
  before: Look | null
): Look {
  // Any node knows the roles of all.
  const isAnswered = members.some(({ version }) => version !== null)
  const roleOf = ({ name, role }: MemberView) => (isAnswered ? role : (before?.nodes.get(name)?.role ?? role))
  const troubleOf = ({ name, version, trouble, replicas }: MemberView) =>
    version === null
      ? before?.troubles.get(name)
      : (trouble ?? replicas?.find((replica) => replica.trouble !== null)?.trouble)
  const away = tables.filter(({ homes }) => homes.length > 0)
  const homes = new Map(away.map(({ table, resource, homes }) => [`${table} (${resource})`, homes]))
  return {
    tables: isAnswered ? homes : (before?.tables ?? homes),
    leaders: new Map(fragments.map(({ fragment, leader }) => [fragment, leader])),
    nodes: new Map(members.map((member) => [member.name, { up: member.up, role: roleOf(member) }])),
    troubles: new Map(members.flatMap((member) => [[member.name, troubleOf(member) ?? ''] as const])),
    ...more
  }
}

/** All is well, so every difference from now on is news. */
export function isComplete({ leaders, nodes }: Look): boolean {
  return leaders.size > 0 && [...leaders.values()].every(Boolean) && [...nodes.values()].every(({ up }) => up)
}

export function changesBetween(before: Look, after: Look): Change[] {
  return [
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

/** Only the beginning and the end: the words may change meanwhile. */
function troubleChanges({ troubles: before }: Look, { troubles: after }: Look): Change[] {
  return [...after].flatMap(([subject, text]): Change[] => {
    const known = before.get(subject) ?? ''
    if ((known === '') === (text === '')) return []
    return [{ kind: 'trouble', event: text === '' ? 'ended' : 'began', subject, text: text || known }]
  })
}
