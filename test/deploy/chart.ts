// Runs the real `helm` on the chart.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'

export const CHART = join(import.meta.dirname, '../../examples/helm')

export const KEY = { clusterKey: { value: '0123456789abcdef0123456789abcdef' } }
/** Without a cluster, the chart makes no secrets of its own. pods.ts has this Secret for etcd. */
export const SECRETS = { ...KEY, etcd: { existingSecret: 'etcd' } }

/** Returns the output, and throws with helm's message if it fails. */
export function helm(args: readonly string[], values: object = {}): { stdout: string; stderr: string } {
  const input = JSON.stringify({ image: { repository: 'example.com/fastify-seata' }, ...values })
  const result = spawnSync('helm', [...args, '--values', '-'], { input, encoding: 'utf8' })
  if (result.status !== 0) throw new Error(result.error?.message ?? result.stderr + result.stdout)
  return result
}

/** The objects of the release `seata` in the namespace `shop`. */
export function render(values: object, chart = CHART): any[] {
  return objectsIn(helm(['template', 'seata', chart, '--namespace', 'shop'], { ...SECRETS, ...values }).stdout)
}

export function objectsIn(manifest: string): any[] {
  return parseAllDocuments(manifest).flatMap((document) => {
    if (document.errors.length > 0) throw document.errors[0]
    return document.toJS() ?? []
  })
}
