// The dashboards. Run this file to write them to dashboards/.
import { writeFileSync } from 'node:fs'
import {
  choice,
  curves,
  dashboard,
  dataSource,
  names,
  oneOf,
  stat,
  TRACE_UID,
  textBox,
  traces,
  waterfall
} from './panels.ts'

/** A cluster is one job of Prometheus, in one namespace if there is that label. */
const CLUSTER = 'namespace=~"$namespace",job="$cluster"'
const of = (metric: string, labels = '') => `${metric}{${CLUSTER}${labels && `,${labels}`}}`
const rate = (series: string) => `rate(${series}[$__rate_interval])`
const sum = (value: string, by = '') => (by ? `sum by (${by}) (${value})` : `sum(${value})`)
const quantile = (share: number, buckets: string, by = '') =>
  `histogram_quantile(${share}, ${sum(rate(buckets), by ? `le, ${by}` : 'le')})`
const percentiles = (buckets: string, by: string) =>
  [
    [quantile(0.5, buckets, by), `p50 {{${by}}}`],
    [quantile(0.99, buckets, by), `p99 {{${by}}}`]
  ] as const
/** One query, with a series for each value of a label. */
const each = (by: string, value: string) => [[sum(value, by), `{{${by}}}`]] as const

const PROMETHEUS = dataSource('datasource', 'Data source', 'prometheus')
const COMMON = [
  PROMETHEUS,
  choice('namespace', 'Namespace', 'seata_build_info', 'namespace', true),
  choice('cluster', 'Cluster', 'seata_build_info{namespace=~"$namespace"}', 'job')
]
const EXEMPLAR = { exemplar: true }
const SATURATION = [0.7, 0.9] as const

const problems = names(
  'Open problems',
  [`max by (kind) (${of('seata_open_problems')}) > 0`, 'kind'],
  of('seata_open_problems')
)
/** All gateways report the same transactions of Java servers. */
const stuckIn = (states: string) => `max by (node, state) (${of('seata_stuck_transactions', `state=~"${states}"`)})`
const stuck = (state: string) => sum(stuckIn(state))
const requests = (labels = '') => rate(of('seata_gateway_requests_total', labels))
const LATENCY = of('seata_gateway_request_duration_seconds_bucket')
/** The outcome of a call is the status that the RM has answered, as Seata's number, or why there is no answer. */
const calls = (outcome: string) => sum(rate(of('seata_gateway_rm_calls_total', `outcome${outcome}`)), 'kind')

const cluster = dashboard('seata-cluster', 'Seata cluster', COMMON, [
  [
    problems,
    stat('Processes down', 'none', `count(${of('up')}) - sum(${of('up')})`, [null, 1]),
    stat('Requests', 'reqps', sum(requests())),
    stat(
      'Refused requests',
      'percentunit',
      `(${sum(requests('outcome="failed"'))} or vector(0)) / ${sum(requests())}`,
      [0.01, 0.05]
    ),
    stat('Latency p99', 's', quantile(0.99, LATENCY), [0.1, 1]),
    stat('Busiest process, CPU', 'percentunit', `max(${rate(of('process_cpu_seconds_total'))})`, SATURATION)
  ],
  'Gateways',
  [
    curves('Requests', 'reqps', [[sum(requests(), 'type, outcome'), '{{type}} {{outcome}}']]),
    curves('Latency', 's', percentiles(LATENCY, 'type'), EXEMPLAR),
    curves('Calls to RMs', 'reqps', [
      [calls('=~"5|8"'), '{{kind}} done'],
      [calls('=~"[0-9]+",outcome!~"5|8"'), '{{kind}} failed'],
      [calls('!~"[0-9]+"'), '{{kind}} not answered'],
      [sum(rate(of('seata_rm_calls_undelivered_total'))), 'no RM connected']
    ])
  ],
  [
    curves('Parked, retried and refused requests', 'reqps', [
      [sum(rate(of('seata_gateway_parked_total'))), 'parked'],
      [sum(rate(of('seata_gateway_retries_total'))), 'retried'],
      [sum(rate(of('seata_gateway_overloaded_total'))), 'refused: overload']
    ]),
    curves('Client connections', 'short', each('instance', of('seata_gateway_connections'))),
    curves('Client traffic', 'Bps', [
      [sum(rate(of('seata_gateway_received_bytes_total'))), 'received'],
      [sum(rate(of('seata_gateway_sent_bytes_total'))), 'sent']
    ])
  ],
  'Nodes and fragments',
  [
    curves('Fragments led', 'short', each('node', of('seata_fragment_role', 'role="leader"'))),
    curves('Requests by node', 'reqps', each('node', rate(of('seata_fragment_requests_total')))),
    curves('Fragment saturation', 'percentunit', [[`max by (node) (${of('seata_fragment_saturation')})`, '{{node}}']], {
      limits: SATURATION
    })
  ],
  [
    curves('Leader changes in 5 minutes', 'short', [
      [sum(`max by (fragment) (changes(${of('seata_fragment_term')}[5m]))`), 'changes']
    ]),
    curves('Follower lag, in records', 'short', [
      [
        `max by (fragment) (${of('seata_fragment_index')}) - min by (fragment) (${of('seata_fragment_index')})`,
        'fragment {{fragment}}'
      ]
    ]),
    curves('Failing replicas', 'short', each('node', `1 - ${of('seata_fragment_up')}`), { limits: [null, 1] })
  ],
  'Log and store',
  [
    curves('Append latency', 's', percentiles(of('seata_log_append_duration_seconds_bucket'), 'node'), EXEMPLAR),
    curves('Store latency p99', 's', [
      [quantile(0.99, of('seata_kv_operation_duration_seconds_bucket'), 'operation'), '{{operation}}']
    ]),
    curves('Appends and store errors', 'ops', [
      [sum(rate(of('seata_log_appends_total'))), 'appends'],
      [`${sum(rate(of('seata_kv_errors_total')))} or 0 * ${sum(of('seata_kv_outages_total'))}`, 'errors'],
      [sum(rate(of('seata_kv_outages_total'))), 'outages']
    ])
  ],
  [
    curves('Store failure tolerance', 'short', [
      [`min by (store) (${of('seata_store_spare_members')})`, 'store {{store}}']
    ]),
    curves(
      'Store space used',
      'percentunit',
      [[`max by (store) (${of('seata_store_used_bytes')} / ${of('seata_store_quota_bytes')})`, 'store {{store}}']],
      { limits: [0.8, 0.95] }
    )
  ],
  'Processes',
  [
    curves('CPU, of one core', 'percentunit', each('instance', rate(of('process_cpu_seconds_total'))), {
      limits: SATURATION
    }),
    curves('Resident memory', 'bytes', each('instance', of('process_resident_memory_bytes'))),
    curves(
      'Memory saturation',
      'percentunit',
      [[`max by (instance) (${of('seata_memory_saturation')})`, '{{instance}}']],
      { limits: SATURATION }
    ),
    curves('Event loop delay p99', 's', [
      [`max by (instance) (${of('nodejs_eventloop_lag_p99_seconds')})`, '{{instance}}']
    ])
  ]
])

const meter = (labels: string) => of('seata_transaction', `applicationId=~"$application",${labels}`)
const LIVE = meter('meter="counter",status="active"')
const timer = (statistic: string) => meter(`meter="timer",statistic="${statistic}",status=~"committed|rollbacked"`)
const oldest = (state: string) => `max by (state) (${of('seata_oldest_transaction_age_seconds', `state=~"${state}"`)})`
const counted = (labels = '') => rate(of('seata_transactions_ended_total', `application=~"$application"${labels}`))
const [COMMITTED, ROLLED_BACK] = [counted(',outcome="committed"'), counted(',outcome="rolled-back"')]
const EXCEPTIONS = of('seata_exception', 'statistic="count"')
const DURATIONS = of('seata_transaction_duration_seconds_bucket', 'application=~"$application"')

const transactions = dashboard(
  'seata-transactions',
  'Seata transactions',
  [...COMMON, choice('application', 'Application', of('seata_transactions_ended_total'), 'application', true)],
  [
    [
      problems,
      stat('Need action, in all applications', 'none', stuck('failed'), [null, 1]),
      stat('Retried for long, in all applications', 'none', stuck('retrying'), [1]),
      stat('Live', 'short', sum(LIVE)),
      stat('Committed', 'ops', sum(COMMITTED)),
      stat('Rolled back', 'ops', sum(ROLLED_BACK))
    ],
    'By name',
    [
      curves('Ended', 'ops', each('name', counted())),
      curves('Share rolled back', 'percentunit', [
        [`${sum(ROLLED_BACK, 'name')} / ${sum(counted(), 'name')}`, '{{name}}']
      ]),
      curves('Duration p99', 's', [[quantile(0.99, DURATIONS, 'name'), '{{name}}']])
    ],
    'By application',
    [
      curves('Committed', 'ops', each('application', COMMITTED)),
      curves('Rolled back', 'ops', each('application', ROLLED_BACK))
    ],
    [
      curves('Live', 'short', each('applicationId', LIVE)),
      curves('Duration', 'ms', [
        [`${sum(timer('total'), 'applicationId')} / ${sum(timer('count'), 'applicationId')}`, 'mean {{applicationId}}'],
        [`max by (applicationId) (${timer('max')})`, 'max {{applicationId}}']
      ])
    ],
    'All applications',
    [
      curves('Stuck transactions', 'short', each('state', stuckIn('.+')), { limits: [null, 1] }),
      curves('Age of the oldest', 's', [[oldest('.+'), '{{state}}']])
    ],
    [
      // Seata's own metric has the name of the exception in this label.
      curves('Errors reported to clients', 'reqps', each('applicationId', `${rate(EXCEPTIONS)} and ${EXCEPTIONS} > 0`)),
      curves('Locked rows', 'short', each('node', of('seata_fragment_locks')))
    ]
  ]
)

const CALLS = 'traces_span_metrics_calls_total'
const BUCKETS = 'traces_span_metrics_duration_seconds_bucket'
const ROOT = 'span_name="seata.transaction"'
/** Outlines are traced because they have failed or were slow, so they would distort shares and durations. */
const OWN = `service_name="$service",${ROOT},seata_outline!="true"`
/** Gateways have a second span of each call, in another service. */
const RM = 'service_name="$service",span_name=~"seata.RM/.*"'
const HOPS = `${BUCKETS}{service_name=~"$service|$gateways",span_name=~"seata.(TC/.*|park|link|fragment.step|log.append|lock.homes)"}`

/** Needs the metrics that ../jaeger.yaml derives from spans. */
const spans = dashboard(
  'seata-spans',
  'Seata span metrics',
  [
    PROMETHEUS,
    choice('service', 'Cluster (service of nodes)', `${CALLS}{${ROOT}}`, 'service_name'),
    choice('gateways', 'Service of gateways', `${CALLS}{span_name="seata.TC/GlobalBegin"}`, 'service_name')
  ],
  [
    [
      stat('Traced transactions', 'ops', sum(rate(`${CALLS}{${OWN}}`))),
      stat('Of these, rolled back', 'ops', `${sum(rate(`${CALLS}{${OWN},seata_cause!=""}`))} or vector(0)`),
      stat('Duration p50', 's', quantile(0.5, `${BUCKETS}{${OWN}}`)),
      stat('Duration p99', 's', quantile(0.99, `${BUCKETS}{${OWN}}`), [1, 10])
    ],
    [
      curves('Duration', 's', percentiles(`${BUCKETS}{${OWN}}`, 'seata_application_id'), EXEMPLAR),
      curves('Rolled back, by cause', 'ops', each('seata_cause', rate(`${CALLS}{${OWN},seata_cause!=""}`)))
    ],
    'Latency breakdown',
    [
      curves('Time per hop, p50', 's', [[quantile(0.5, HOPS, 'span_name'), '{{span_name}}']]),
      curves('Time per hop, p99', 's', [[quantile(0.99, HOPS, 'span_name'), '{{span_name}}']], EXEMPLAR)
    ],
    [
      curves('Time per RM', 's', percentiles(`${BUCKETS}{${RM}}`, 'seata_resource_id'), EXEMPLAR),
      curves(
        'Calls that an RM did not answer',
        'reqps',
        each('seata_resource_id', rate(`${CALLS}{${RM},status_code="STATUS_CODE_ERROR"}`))
      )
    ]
  ]
)

const JAEGER = dataSource('traces', 'Jaeger', 'jaeger')
const CAUSES = [
  'lock-conflict',
  'timeout',
  'branch-failed',
  'requested',
  'refused-commit',
  'operator',
  'engine',
  'unknown'
]

/** Needs only a Jaeger. Its data source cannot list values for variables. */
const searches = dashboard(
  'seata-traces',
  'Seata traces',
  [
    JAEGER,
    oneOf('service', 'Service', ['fastify-seata-node', 'fastify-seata', 'fastify-seata-gateway']),
    oneOf('gateways', 'Service of gateways', ['fastify-seata-gateway', 'fastify-seata']),
    oneOf('slow', 'Slow from', ['100ms', '20ms', '500ms', '1s', '10s']),
    oneOf('cause', 'Cause', CAUSES),
    textBox('application', 'Application', ''),
    textBox('name', 'Transaction name', ''),
    textBox('xid', 'XID', ''),
    textBox('number', 'Number at the end of an XID', '')
  ],
  [
    [traces('Recent', {}), traces('Slower than $slow', { minDuration: '$slow' })],
    [
      // In front of Java servers, the outcome is not on the transaction's own span.
      traces('Rolled back', { operation: '', tags: 'error.type=rolled-back' }),
      traces('Rolled back: $cause', { tags: 'seata.cause=$cause' })
    ],
    'Search: fill in a box above',
    [
      traces('Application $application', { tags: 'seata.application.id="$application"' }),
      traces('Transaction name $name', { tags: 'seata.transaction.name="$name"' })
    ],
    [
      // Also while it is live: then it has the spans of its requests, and not yet its own.
      traces('XID $xid', { service: '$gateways', operation: '', tags: 'seata.xid="$xid"' }),
      traces('Number $number', { tags: 'seata.transaction.id="$number"' })
    ]
  ]
)

/** It has no tag, so the other dashboards do not list it: it needs an id. */
const trace = {
  ...dashboard(
    TRACE_UID,
    'Seata trace',
    [JAEGER, textBox('trace', 'Trace ID', '')],
    [[waterfall('Trace $trace', '$trace')]]
  ),
  tags: [],
  refresh: ''
}

export const DASHBOARDS = { cluster, transactions, spans, traces: searches, trace }

if (process.argv[1] === import.meta.filename)
  for (const [name, content] of Object.entries(DASHBOARDS))
    writeFileSync(new URL(`dashboards/${name}.json`, import.meta.url), `${JSON.stringify(content, null, 2)}\n`)
