// The gauges of prepared branches, in the text format of Prometheus. The client's package has no library for metrics.

const GAUGES: readonly (readonly [name: string, help: string, measure: (ages: readonly number[]) => number])[] = [
  ['seata_client_xa_prepared_branches', 'Prepared XA branches in the database', (ages) => ages.length],
  [
    'seata_client_xa_oldest_prepared_age_seconds',
    'For how long this process has seen the oldest prepared XA branch',
    (ages) => Math.round(ages.reduce((oldest, age) => Math.max(oldest, age), 0)) / 1000
  ]
]

/** @param resources the id of each resource, with the ages of its prepared branches in ms */
export function metricsOf(resources: readonly (readonly [string, readonly number[]])[]): string {
  const escaped = (id: string) => id.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')
  return GAUGES.flatMap(([name, help, measure]) => [
    `# HELP ${name} ${help}\n# TYPE ${name} gauge\n`,
    ...resources.map(([id, ages]) => `${name}{resource="${escaped(id)}"} ${measure(ages)}\n`)
  ]).join('')
}
