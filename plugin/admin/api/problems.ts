// GET /api/v1/problems: what is wrong now, who is at fault, and what to do.
import type { FastifyInstance } from 'fastify'
import type { Operations } from '../../../gateway/operations/operations.ts'
import { list, object } from '../../../tc-core/base/json-schema.ts'
import { about, needs } from '../../http/route-options.ts'
import { useValidation } from '../../http/validation.ts'
import { PROBLEM } from '../../problems/list.ts'
import { CONFLICTS_MS } from '../../problems/rules.ts'
import type { ClusterAnswer } from './cluster-view.ts'
import { problemsOf } from './problems-view.ts'
import type { Status } from './status-view.ts'

const PROBLEMS = object({ items: list(PROBLEM, 'The worst first; empty if all is well') }, 'The problems')

export interface ProblemsOptions {
  readonly operations: Pick<Operations, 'overview' | 'conflicts'>
  readonly cluster: () => Promise<ClusterAnswer>
  readonly status: () => Promise<Status>
}

export async function problemsRoute(scope: FastifyInstance, options: ProblemsOptions): Promise<void> {
  const { operations } = options
  useValidation(scope)
  const schema = about('What is wrong now, and what to do', PROBLEMS)
  scope.get('/api/v1/problems', { ...needs('viewer'), schema }, async () => {
    const errors: Record<string, string> = {}
    const [cluster, status, overview, conflicts] = await Promise.all([
      options.cluster(),
      options.status(),
      operations.overview().catch((error: Error) => {
        errors.overview = error.message
        return null
      }),
      operations.conflicts(CONFLICTS_MS).catch(() => null)
    ])
    return { items: problemsOf({ cluster, status, overview, conflicts, errors }, Date.now()) }
  })
}
