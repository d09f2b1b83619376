// Asks the fragments that this process leads about their transactions.
import type { AdminQueries } from '../../gateway/operations/admin-queries.ts'
import { type Runtime, systemRuntime } from '../../tc-core/base/runtime.ts'
import type { Upstream } from '../../tc-core/link/contract.ts'
import type { FragmentHealth } from '../../tc-core/replica/common/fragment-health.ts'

export interface LedFragments {
  /** The fragments of this process. */
  readonly fragments: () => readonly Pick<FragmentHealth, 'fragment' | 'role'>[]
  readonly request: Upstream['request']
  readonly runtime?: Runtime
}

/**
 * Returns a function that asks each fragment that this process leads. A fragment that does not answer yields null: it
 * has another leader now, or its trouble is reported elsewhere.
 */
export function askLed({ fragments, request, runtime = systemRuntime }: LedFragments) {
  let queries: AdminQueries | undefined
  return async <Answer>(
    ask: (queries: AdminQueries, fragment: number) => Promise<Answer>
  ): Promise<Map<number, Answer | null>> => {
    const led = fragments().filter(({ role }) => role === 'leader')
    if (led.length === 0) return new Map()
    // Loaded late, because a node needs no other part of the gateway.
    const { AdminQueries } = await import('../../gateway/operations/admin-queries.ts')
    queries ??= new AdminQueries({ upstream: { request, exists: () => false }, runtime })
    const asked = led.map(({ fragment }) => ask(queries!, fragment))
    const answers = await Promise.allSettled(asked)
    return new Map(answers.map((one, i) => [led[i]!.fragment, one.status === 'fulfilled' ? one.value : null]))
  }
}
