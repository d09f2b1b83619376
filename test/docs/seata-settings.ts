// Makes the tables of docs/reference/seata-settings.md from the table of the settings of Seata's server.
import { ROWS } from '../../plugin/config/seata/table.ts'
import { tableOf } from './table.ts'

function code(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ')
}

function sentence(doc: string): string {
  return doc === '' ? '' : `${doc[0]!.toUpperCase()}${doc.slice(1)}.`
}

export function usedSettings(): string {
  const used = ROWS.filter(({ options }) => options !== undefined && !options.includes('config'))
  const sources = ROWS.filter(({ options }) => options?.includes('config')).flatMap(({ keys }) => keys)
  const rows = used.map(({ keys, options, doc }) => [code(keys), code(options!), sentence(doc)])
  return tableOf(
    ["Seata's setting", 'the option that it sets', 'notes'],
    [...rows, [code(sources), '`config`', 'See [Order](#order).']]
  )
}

const AREAS = ['server.raft', 'server', 'store', 'registry', 'config', 'transport']

export function ignoredSettings(): string {
  const keys = ROWS.filter(({ options }) => options === undefined).flatMap(({ keys }) => keys)
  const byArea = Map.groupBy(keys, (key) => AREAS.find((area) => key.startsWith(`${area}.`)) ?? 'others')
  return tableOf(
    ['area', 'settings'],
    [...AREAS, 'others'].map((area) => [area, code(byArea.get(area)!)])
  )
}
