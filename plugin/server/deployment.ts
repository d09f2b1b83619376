// The kind of deployment that a process with a gateway belongs to. It is decided once, from the options.

import type { Config } from '../config/config.ts'
import type { Wiring } from './wiring.ts'

export type Deployment =
  /** The only process on its store; one of several peers; a gateway of nodes; a gateway of Java servers alone. */
  | { readonly kind: 'single' | 'peer' | 'gateway' | 'java-gateway' }
  /** One of the workers of `start`, which together have all nodes and gateways of their cluster. */
  | { readonly kind: 'worker'; readonly wiring: Wiring }

/** @param wiring set only in a worker of `start` */
export function deploymentOf({ peers, nodes, kv }: Config, wiring?: Wiring): Deployment {
  if (wiring) return { kind: 'worker', wiring }
  if (peers) return { kind: 'peer' }
  if (nodes !== '') return { kind: 'gateway' }
  return { kind: kv === '' ? 'java-gateway' : 'single' }
}

/** Whether clients may have another address to go to. */
export function hasAlternatives({ kind }: Deployment): boolean {
  return kind !== 'single' && kind !== 'worker'
}
