// What GET /api/v1/cluster answers, as a JSON schema.

import { flag, list, object, oneOf, orNull, type TypeOf, text, whole } from '../../../tc-core/base/json-schema.ts'
import { TABLE } from '../../../tc-core/cluster/admin/table-view.ts'
import { STORE } from '../../../tc-core/cluster/stores/store-health.ts'
import { REPLICA } from '../../../tc-core/replica/common/fragment-health.ts'

const FRAGMENT = whole('Number of the fragment')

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
  'A node',
  {
    linkTrouble: text('Why this gateway does not use it although it runs, such as a refused certificate'),
    aheadMs: {
      type: 'integer',
      description: "Only if the clocks differ: by how much its clock is ahead of this gateway's"
    } as const
  }
)

export const CLUSTER = object(
  {
    ok: flag('All is well'),
    troubles: list(text('A reason'), 'What is wrong, in words'),
    store: text('URL of the first store, without secrets'),
    stores: list(STORE, 'All stores with their members, each as the node sees it that has the most trouble with it'),
    members: list(member, 'The nodes'),
    fragments: list(
      object({ fragment: FRAGMENT, leader: orNull(text('Node that leads it; null if none does')) }, 'A fragment'),
      'All fragments'
    ),
    tables: list(TABLE, 'The tables that have left their first homes'),
    gateways: list(
      object(
        {
          name: text('Its name'),
          transaction: text('host:port for Seata clients'),
          control: text('host:port for HTTP')
        },
        'A gateway',
        {
          external: text('Its option externalAddresses, if that is set'),
          direct: text(
            'host:port where its HTTP server listens, if that is not `control`. The port is 0 if it serves no API'
          )
        }
      ),
      'All gateways, this one first'
    )
  },
  'The cluster',
  { upstreamTroubles: list(text('A reason'), 'Those of `troubles` that concern Java servers') }
)
export type ClusterAnswer = TypeOf<typeof CLUSTER>
export type MemberView = ClusterAnswer['members'][number]
