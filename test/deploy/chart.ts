// Runs the real `helm` on the chart.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'

export const CHART = join(import.meta.dirname, '../../examples/helm')

/** Without a cluster, the chart makes no key of its own. */
export const KEY = { clusterKey: { value: '0123456789abcdef0123456789abcdef' } }

/** Returns the output, and throws with helm's message if it fails. */
export function helm(args: readonly string[], values: object = {}): { stdout: string; stderr: string } {
  const input = JSON.stringify({ image: { repository: 'example.com/fastify-seata' }, ...values })
  const result = spawnSync('helm', [...args, '--values', '-'], { input, encoding: 'utf8' })
  if (result.status !== 0) throw new Error(result.error?.message ?? result.stderr + result.stdout)
  return result
}

/** The objects of the release `seata` in the namespace `shop`. */
export function render(values: object): any[] {
  const { stdout } = helm(['template', 'seata', CHART, '--namespace', 'shop'], { ...KEY, ...values })
  return parseAllDocuments(stdout).flatMap((document) => {
    if (document.errors.length > 0) throw document.errors[0]
    return document.toJS() ?? []
  })
}
