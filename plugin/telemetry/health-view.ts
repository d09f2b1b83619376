// What the health routes answer, as JSON schemas.
import { flag, list, object, orNull, text, whole } from '../../tc-core/base/json-schema.ts'
import { STORE } from '../../tc-core/cluster/stores/store-health.ts'
import { REPLICA } from '../../tc-core/replica/common/fragment-health.ts'

export const REASONS = object(
  { status: text('not_ok'), reasons: list(text('A reason'), 'What is wrong, in words') },
  'It does not work'
)

const LINK = object(
  {
    node: text('Name of the node'),
    address: text('host:port for links'),
    up: flag('There is a link to it'),
    through: orNull(text('The node that relays the link; null for a direct one')),
    leads: list(whole('Number of a fragment'), 'The fragments that it leads')
  },
  'A link to a node'
)

const REGISTRY = object(
  {
    registry: text('URL of the registry, without login'),
    registered: flag('Clients find the gateway there'),
    trouble: orNull(text('Why it is not registered; null if it is'))
  },
  'A service registry'
)

const JAVA = object(
  {
    upstream: text('Name of the Java servers'),
    serves: flag('Requests can be sent to them'),
    groups: list(text('Name of a group'), 'Transaction groups that belong to them; empty: all others'),
    servers: list(
      object(
        { address: text('host:port'), up: flag('It can be reached'), trouble: text('Why not; empty if it can') },
        'A server',
        { leads: flag('It leads, with Raft') }
      ),
      'Each server'
    )
  },
  'Java servers behind the gateway'
)

export const DETAIL = object(
  {
    version: text('Version of fastify-seata'),
    ok: flag('It works'),
    connections: whole('Connections of Seata clients'),
    parked: whole('Requests that wait for a leader'),
    registries: list(REGISTRY, 'The registries in which the gateway is registered'),
    fragments: list(
      {
        ...REPLICA,
        required: ['fragment'],
        properties: { ...REPLICA.properties, leader: orNull(text('In a gateway: its leader')) }
      },
      'The fragments'
    )
  },
  'The state of the process',
  {
    audit: object(
      {
        trouble: orNull(text('Why nothing can be written; null if it works')),
        waiting: whole('Lines that are not written yet'),
        lost: whole('Lines that were never written')
      },
      'The audit log, if there is one; with workers, the logs of all together'
    ),
    store: text('In one process: URL of the store, without secrets'),
    stores: list(STORE, 'In a node, and in one process: the stores with their members'),
    storeId: text("The id of the cluster's data in the store; empty until it is known"),
    fsyncs: orNull(whole('In one process: flushes to disk since the start; null if the store does not count them')),
    protocol: object(
      { inUse: whole('The one that the cluster uses'), newest: whole('The newest that this process supports') },
      'In a gateway: versions of the protocol between processes'
    ),
    nodes: list(LINK, 'In a gateway: its links to nodes'),
    missingReplicas: list(
      object(
        {
          fragment: whole('Number of the fragment'),
          has: whole('Replicas that have caught up, on nodes that live'),
          wants: whole('As many as there should be')
        },
        'A fragment with too few replicas'
      ),
      'In a gateway: fragments with too few replicas'
    ),
    routesCorrected: whole('In a gateway: routes that a check found wrong and corrected'),
    upstreams: list(JAVA, 'In a gateway with Java servers')
  }
)
