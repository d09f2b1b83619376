// What can be checked of the dashboards without Grafana, Jaeger and Prometheus.
import test from 'ava'
import { parse } from 'yaml'
import { DASHBOARDS } from '../../examples/tracing/grafana/dashboards.ts'
import { read } from '../docs/markdown.ts'

const FOLDER = 'examples/tracing/grafana'

test('the files of the dashboards are up to date', (t) => {
  for (const [name, content] of Object.entries(DASHBOARDS))
    t.true(
      read(`${FOLDER}/dashboards/${name}.json`) === `${JSON.stringify(content, null, 2)}\n`,
      `run ${FOLDER}/dashboards.ts`
    )
})

test('searching and drawing traces needs no Prometheus', (t) => {
  t.notRegex(JSON.stringify([DASHBOARDS.traces, DASHBOARDS.trace]), /prometheus/)
})

test('tables and exemplars lead to the panel that draws a trace, and not to Explore', (t) => {
  const { uid, panels } = DASHBOARDS.trace
  t.like(panels, [{ type: 'traces', targets: [{ query: '$trace', queryType: undefined }] }])
  const start = `/d/${uid}?var-trace=`
  for (const { title, fieldConfig } of DASHBOARDS.traces.panels.filter(({ type }) => type !== 'row'))
    t.true(JSON.stringify(fieldConfig).includes(`"${start}\${__value.raw}&`), title)
  const [{ jsonData }] = parse(read(`${FOLDER}/provisioning/datasources/seata.yaml`)).datasources
  t.like(jsonData.exemplarTraceIdDestinations, [{ url: `${start}$\${__value.raw}`, datasourceUid: undefined }])
})
