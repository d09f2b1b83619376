// Describes the routes for OpenAPI that have no schemas of their own, by method and path. Routes that gateways use among themselves are left out.
import { MAX_REASON } from '../../../tc-core/base/audit.ts'
import { flag, list, object, oneOf, orNull, type Schema, text, whole } from '../../http/schema.ts'
import { REPLICA } from './cluster-view.ts'

export interface Described {
  readonly summary: string
  readonly tags: readonly string[]
  readonly response?: Readonly<Record<number, Schema>>
  readonly [part: string]: unknown
}

const FIELDS = REPLICA.properties as object

const REASONS = object(
  { status: text('not_ok'), reasons: list(text('A reason'), 'What is wrong, in words') },
  'It does not work'
)
const ERROR = object({ error: text('The reason') }, 'Not possible')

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

const DETAIL = object(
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
        properties: { ...FIELDS, leader: orNull(text('In a gateway: its leader')) }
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

const ENDPOINT = object({ host: text('Host name or IP address'), port: whole('Port') }, 'An address')
const DISCOVERY = object(
  {
    nodes: list(
      object(
        {
          control: ENDPOINT,
          transaction: ENDPOINT,
          group: text('The group of the request'),
          role: oneOf(['LEADER', 'FOLLOWER', 'LEARNER'], 'Clients connect to the LEADER')
        },
        'A gateway'
      ),
      'The gateways'
    ),
    storeMode: text('raft'),
    term: whole('Grows with every change')
  },
  'Where clients connect'
)

const GROUP = { group: text('Name of the group'), upstream: text('Where its transactions begin') }
const GROUPS = object(
  {
    upstreams: list(
      object({ name: text('Its name'), groups: list(text('Name'), 'Groups that belong to it') }, 'An upstream'),
      'Our own nodes and Java servers'
    ),
    moved: list(object(GROUP, 'A group'), 'Groups that were moved'),
    move: { description: 'The move that is under way; null if there is none' },
    waiting: whole('Begins that are held back by a move')
  },
  'Where the transactions of each group begin'
)

const health = ['health']
const clients = ['clients']
const groups = ['groups']

export const OTHER_ROUTES: Readonly<Record<string, Described | undefined>> = {
  'GET /health': {
    summary: 'Whether the process works, for probes',
    tags: health,
    response: { 200: text('ok'), 503: REASONS }
  },
  'GET /health/detail': {
    summary: 'The state of the process; the status is that of /health',
    tags: health,
    response: { 200: DETAIL, 503: DETAIL }
  },
  'GET /metrics': {
    summary: 'Metrics for Prometheus',
    tags: health,
    produces: ['text/plain'],
    response: { 200: text('Text format of Prometheus, or OpenMetrics if the client accepts it') }
  },
  'GET /metadata/v1/cluster': {
    summary: 'Where Seata clients with discovery find the coordinator',
    tags: clients,
    querystring: object({}, 'Query', { group: text('Transaction group') }),
    response: { 200: DISCOVERY, 503: ERROR }
  },
  'POST /metadata/v1/watch': {
    summary: 'Waits until that changes. The body is a form with the group and the last known term',
    tags: clients,
    consumes: ['application/x-www-form-urlencoded'],
    body: { type: 'object', description: 'GROUP=TERM', additionalProperties: text('Last known term') },
    response: { 200: text('It has changed'), 304: text('Nothing has changed') }
  },
  'GET /nodes/:node/*': {
    summary: 'What the HTTP API of a node answers, through this gateway; POST works as well',
    tags: health,
    params: object({ node: text('Name of the node'), '*': text('Path at the node, for example health') }, 'Path'),
    response: { 200: { description: 'The answer of the node' }, 404: ERROR, 502: ERROR, 504: ERROR }
  },
  'GET /groups': {
    summary: 'Where the transactions of each group begin',
    tags: groups,
    response: { 200: GROUPS }
  },
  'POST /groups/move': {
    summary: 'Moves transaction groups between our own nodes and Java servers',
    tags: groups,
    body: object(
      {
        groups: list(text('Name'), 'The groups', { minItems: 1 }),
        to: text('nodes, or the name of an upstream with Java servers')
      },
      'The move',
      {
        patience: whole('How long new transactions may wait (ms)'),
        quietBelow: whole('Wait until no transaction has been open for longer than this (ms)'),
        dryRun: flag('Only say what would be done'),
        gone: list(text('Name'), 'Gateways that have ended for good'),
        reason: text('Why, for the audit log', { maxLength: MAX_REASON })
      }
    ),
    response: { 200: text('A line of JSON for each step, with `progress`, or `refused` if the move was not made') }
  }
}
