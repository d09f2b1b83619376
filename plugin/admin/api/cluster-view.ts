// What GET /api/v1/cluster answers, as a JSON schema.
import { flag, list, object, oneOf, orNull, text, whole } from '../../http/schema.ts'

const FRAGMENT = whole('Number of the fragment')

export const REPLICA = object(
  {
    fragment: FRAGMENT,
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
  'The copy of a fragment on this node'
)

const member = object(
  {
    name: text('Name of the node'),
    address: text('host:port for links; empty if it runs in this process'),
    role: oneOf(
      ['member', 'learner', 'draining', 'replaced'],
      'learner: it never leads. draining: it is being emptied. replaced: it is gone, and others have its replicas'
    ),
    up: flag('This gateway has a link to it'),
    version: orNull(text('Its version of fastify-seata; null if it does not say')),
    trouble: orNull(text('Why it does not work; null if it does')),
    replicas: orNull(list(REPLICA, 'Its fragments; null if it does not answer'))
  },
  'A node'
)

export const CLUSTER = object(
  {
    ok: flag('All is well, as in GET /health'),
    troubles: list(text('A reason'), 'What is wrong, in words'),
    store: text('URL of the store, without secrets'),
    members: list(member, 'The nodes'),
    fragments: list(
      object({ fragment: FRAGMENT, leader: orNull(text('Node that leads it; null if none does')) }, 'A fragment'),
      'All fragments'
    ),
    gateways: list(
      object(
        {
          name: text('Its name'),
          transaction: text('host:port for Seata clients'),
          control: text('host:port for HTTP')
        },
        'A gateway'
      ),
      'All gateways, this one first'
    )
  },
  'The cluster'
)
