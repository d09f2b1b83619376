// How often servers of ours have written, from `GET /health/detail`.
import type { Server } from './servers.ts'

/** Summed over all fragments and processes; null where nobody tells. */
export interface Counters {
  readonly appends: number | null
  readonly fsyncs: number | null
}

interface Health {
  readonly fragments?: readonly { readonly appends?: number }[]
  readonly fsyncs?: number | null
}

export async function readCounters({ host, healthPorts }: Server): Promise<Counters> {
  const read = async (port: number) => (await (await fetch(`http://${host}:${port}/health/detail`)).json()) as Health
  const healths = await Promise.all(healthPorts.map(read))
  return {
    appends: total(healths.flatMap(({ fragments = [] }) => fragments.map(({ appends }) => appends))),
    fsyncs: total(healths.map(({ fsyncs }) => fsyncs))
  }
}

/** Of those that are numbers; null when none is. */
function total(values: readonly unknown[]): number | null {
  const numbers = values.filter((value) => typeof value === 'number')
  return numbers.length === 0 ? null : numbers.reduce((sum, value) => sum + value, 0)
}

/** Null also when it went back: a fragment has another leader since, and that counts from its own start. */
export function difference(after: number | null | undefined, before: number | null | undefined): number | null {
  return typeof after === 'number' && typeof before === 'number' && after >= before ? after - before : null
}
