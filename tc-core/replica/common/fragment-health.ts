// What a replica reports about itself, for health checks, metrics and operators.
import { list, object, oneOf, orNull, type TypeOf, text, whole } from '../../base/json-schema.ts'
import { STORE_FAILURES } from '../../base/store-failure.ts'

export const REPLICA = object(
  {
    fragment: whole('Number of the fragment'),
    role: oneOf(
      ['starting', 'follower', 'candidate', 'leader', 'stopped'],
      'starting: it reads the log. stopped: see trouble'
    ),
    term: whole('Grows with each change of leader'),
    index: whole('Last record that it has read. The lag of a follower is the difference to its leader'),
    trouble: orNull(text('Why it does not do its work; null if it does')),
    progress: orNull(text('How far it has read its log, while that takes long')),
    transactions: whole('Live transactions'),
    maxTransactions: whole('The most live transactions that it may have'),
    locks: whole('Locked rows'),
    requests: whole('Requests since the process leads'),
    appends: whole('Records written since the process leads'),
    inflight: whole('Records that the store has not confirmed yet'),
    snapshotIndex: whole('Record of the last snapshot')
  },
  'The copy of a fragment on this node',
  {
    troubleKind: oneOf(
      [...STORE_FAILURES, 'own'],
      'How the store has failed, or `own` if the `trouble` is not that of the store'
    ),
    backlogs: list(
      object({ service: text('Its application id'), branches: whole('Its branches that are retried') }, 'A service'),
      'At a leader, the services with very many failing branches, if there are any'
    )
  }
)
export type FragmentHealth = TypeOf<typeof REPLICA>
export type Role = FragmentHealth['role']

/** What is wrong with the fragments, in words. */
export function troublesOf(fragments: readonly FragmentHealth[]): string[] {
  return fragments.flatMap(({ fragment, trouble }) => (trouble === null ? [] : `fragment ${fragment}: ${trouble}`))
}
