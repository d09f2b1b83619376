// Decides which nodes hold the replicas of each fragment: those of one fragment are on different machines, and the
// nodes hold equally many.

/** Returns the machine of a node. Nodes on one machine may die together. */
export type MachineOf = (name: string) => string

interface Move {
  readonly nodes: string[]
  readonly from: string
  readonly to: string
}

/**
 * Each fragment gets `copies` replicas; those that are there stay unless there is a reason to move them.
 * @param kept the nodes that hold each fragment now
 */
export function balanceReplicas(
  kept: readonly (readonly string[])[],
  names: readonly string[],
  copies: number,
  machineOf: MachineOf
): string[][] {
  const sets = kept.map((nodes) => nodes.slice(0, copies))
  const load = new Map(names.map((name) => [name, 0]))
  const add = (name: string, n: number) => load.set(name, load.get(name)! + n)
  for (const nodes of sets) for (const name of nodes) add(name, 1)
  const lightest = (candidates: readonly string[]) => best(candidates, (name) => load.get(name)!)
  const apply = ({ nodes, from, to }: Move) => {
    nodes[nodes.indexOf(from)] = to
    add(from, -1)
    add(to, 1)
  }
  const elsewhere = (nodes: readonly string[]) => {
    const machines = new Set(nodes.map(machineOf))
    return names.filter((name) => !machines.has(machineOf(name)))
  }
  for (const nodes of sets) {
    while (nodes.length < copies) {
      const name = lightest(elsewhere(nodes)) ?? lightest(names.filter((other) => !nodes.includes(other)))!
      nodes.push(name)
      add(name, 1)
    }
    // Of the nodes that share a machine, the last one gives up its replica, because the first node leads.
    for (;;) {
      const from = nodes.findLast((name) =>
        nodes.some((other) => other !== name && machineOf(other) === machineOf(name))
      )
      const to = from === undefined ? undefined : lightest(elsewhere(nodes))
      if (from === undefined || to === undefined) break
      apply({ nodes, from, to })
    }
  }
  for (;;) {
    const move = evenOut(sets, names, load, machineOf)
    if (!move) return sets
    apply(move)
  }
}

/**
 * Moves one replica from the fullest to the emptiest node, or, if that would put two of a fragment on one machine,
 * between the next ones.
 */
function evenOut(
  sets: readonly string[][],
  names: readonly string[],
  load: ReadonlyMap<string, number>,
  machineOf: MachineOf
): Move | null {
  const byLoad = [...names].sort((a, b) => load.get(a)! - load.get(b)!)
  const fullest = [...names].sort((a, b) => load.get(b)! - load.get(a)!)
  const machinesIn = (nodes: readonly string[]) => new Set(nodes.map(machineOf)).size
  for (const from of fullest) {
    for (const to of byLoad) {
      if (load.get(from)! - load.get(to)! <= 1) break
      const staysSpread = (nodes: readonly string[]) =>
        machinesIn(nodes.map((name) => (name === from ? to : name))) >= machinesIn(nodes)
      const nodes = sets.findLast((set) => set.includes(from) && !set.includes(to) && staysSpread(set))
      if (nodes) return { nodes, from, to }
    }
  }
  return null
}

/** The first name with the lowest score. */
function best(names: readonly string[], score: (name: string) => number): string | undefined {
  let found: string | undefined
  for (const name of names) if (found === undefined || score(name) < score(found)) found = name
  return found
}
