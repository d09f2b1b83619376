// Short forms for the JSON of Grafana's panels, variables and dashboards.

const PROMETHEUS = { type: 'prometheus', uid: `\${datasource}` }
const JAEGER = { type: 'jaeger', uid: `\${traces}` }
/** Columns of Grafana's grid. */
const WIDTH = 24
/** The dashboard that draws one trace. Grafana's own links lead to Explore, which a Viewer may not open. */
export const TRACE_UID = 'seata-trace'
/** Jaeger cannot sort by duration, so a table sorts only the matches that it gets. */
const MAX_TRACES = 200

export interface Target {
  readonly refId: string
  /** PromQL. Without it, this is a query of Jaeger. */
  readonly expr?: string
  readonly [field: string]: unknown
}

export interface Panel {
  readonly type: string
  readonly title: string
  readonly targets?: readonly Target[]
  readonly [field: string]: unknown
}

/** Values from which a panel is orange, and red. */
type Limits = readonly [warn: number | null, bad?: number]
type Query = readonly [expr: string, legend: string]

function thresholds([warn, bad]: Limits = [null]) {
  const above = [
    { color: 'orange', value: warn },
    { color: 'red', value: bad }
  ]
  return { mode: 'absolute', steps: [{ color: 'green', value: null }, ...above.filter(({ value }) => value != null)] }
}

function targets(queries: readonly Query[], more: object): Target[] {
  return queries.map(([expr, legendFormat], i) => ({
    refId: 'ABCD'[i]!,
    datasource: PROMETHEUS,
    expr,
    legendFormat,
    ...more
  }))
}

/** One figure, as it is now. */
export function stat(title: string, unit: string, expr: string, limits?: Limits): Panel {
  return {
    type: 'stat',
    title,
    datasource: PROMETHEUS,
    targets: targets([[expr, '']], { instant: true }),
    fieldConfig: { defaults: { unit, color: { mode: 'thresholds' }, thresholds: thresholds(limits) }, overrides: [] },
    options: { colorMode: limits ? 'background' : 'none', graphMode: 'none', reduceOptions: { calcs: ['lastNotNull'] } }
  }
}

/** The names of the series that exist now, in red; or `none`. While `source` has no series, nothing is known. */
export function names(title: string, query: Query, source: string): Panel {
  const panel = stat(title, 'none', '', [null, 1])
  const options = { ...(panel.options as object), textMode: 'name' }
  const named = (series: string, name: string) => `label_replace(${series}, "${query[1]}", "${name}", "", "")`
  const expr = [query[0], named(`0 * count(${source})`, 'none'), named('vector(1)', 'no process answers')].join(
    ' or on () '
  )
  return { ...panel, targets: targets([[expr, `{{${query[1]}}}`]], { instant: true }), options }
}

/** Curves of one unit. With `exemplar`, points lead to traces. */
export function curves(
  title: string,
  unit: string,
  queries: readonly Query[],
  { limits, exemplar = false }: { limits?: Limits; exemplar?: boolean } = {}
): Panel {
  const custom = { fillOpacity: 8, showPoints: 'never', thresholdsStyle: { mode: limits ? 'dashed' : 'off' } }
  return {
    type: 'timeseries',
    title,
    datasource: PROMETHEUS,
    targets: targets(queries, { exemplar }),
    fieldConfig: { defaults: { unit, min: 0, custom, thresholds: thresholds(limits) }, overrides: [] },
    options: { legend: { showLegend: true, placement: 'bottom' }, tooltip: { mode: 'multi', sort: 'desc' } }
  }
}

/** Traces that fit, the longest first. Each id opens its trace. */
export function traces(
  title: string,
  search: Partial<Record<'service' | 'operation' | 'tags' | 'minDuration', string>>
): Panel {
  const query = {
    queryType: 'search',
    service: '$service',
    operation: 'seata.transaction',
    limit: MAX_TRACES,
    ...search
  }
  const url = `/d/${TRACE_UID}?var-trace=\${__value.raw}&\${traces:queryparam}&\${console:queryparam}&\${__url_time_range}`
  // An override replaces the link of the data source. A default would be added to it.
  const links = { id: 'links', value: [{ title: 'Show the trace', url }] }
  return {
    type: 'table',
    title,
    description: `At most ${MAX_TRACES} matches. Click an id for the trace, with its XID, name and application.`,
    datasource: JAEGER,
    targets: [{ refId: 'A', datasource: JAEGER, ...query }],
    fieldConfig: { defaults: {}, overrides: [{ matcher: { id: 'byName', options: 'traceID' }, properties: [links] }] },
    options: { sortBy: [{ displayName: 'Duration', desc: true }] }
  }
}

/** Draws the trace with this id. */
export function waterfall(title: string, id: string): Panel {
  return { type: 'traces', title, datasource: JAEGER, targets: [{ refId: 'A', datasource: JAEGER, query: id }] }
}

export function dataSource(name: string, label: string, type: 'prometheus' | 'jaeger') {
  return { type: 'datasource', name, label, query: type }
}

/** The values of a label. With `all`, several can be chosen: compare it with `=~`. */
export function choice(name: string, label: string, series: string, of: string, all = false) {
  const query = `label_values(${series}, ${of})`
  const several = all && { multi: true, includeAll: true, allValue: '.*', current: { text: 'All', value: '$__all' } }
  return { type: 'query', name, label, datasource: PROMETHEUS, query, refresh: 2, sort: 1, ...several }
}

/** Other values can be typed. */
export function oneOf(name: string, label: string, values: readonly string[]) {
  return {
    type: 'custom',
    name,
    label,
    query: values.join(),
    allowCustomValue: true,
    current: { text: values[0], value: values[0] }
  }
}

export function textBox(name: string, label: string, value: string) {
  return { type: 'textbox', name, label, query: value, current: { text: value, value } }
}

/** @param lines titles of sections, and panels that share the width */
export function dashboard(
  uid: string,
  title: string,
  variables: readonly object[],
  lines: readonly (string | readonly Panel[])[]
) {
  let y = 0
  const panels = lines.flatMap((line) => {
    const row: readonly Panel[] = typeof line === 'string' ? [{ type: 'row', title: line, collapsed: false }] : line
    const h = { row: 1, stat: 4, traces: 24 }[row[0]!.type] ?? 8
    const w = WIDTH / row.length
    y += h
    return row.map((panel, i) => ({ ...panel, gridPos: { x: i * w, y: y - h, w, h } }))
  })
  return {
    uid,
    title,
    tags: ['seata'],
    schemaVersion: 39,
    refresh: '30s',
    graphTooltip: 1,
    time: { from: 'now-1h', to: 'now' },
    links: [
      { type: 'dashboards', title: 'Seata', tags: ['seata'], keepTime: true },
      { type: 'link', title: 'Web console', url: `\${console:raw}`, targetBlank: true }
    ],
    templating: { list: [...variables, textBox('console', 'Web console', 'http://127.0.0.1:7091/ui/')] },
    panels: panels.map((panel, i): Panel => ({ id: i + 1, ...panel }))
  }
}
