// docs/kubernetes.md without Kubernetes: its manifests are read, and every container would start as it is told.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { parseAllDocuments } from 'yaml'
import { readArguments } from '../../plugin/commands/arguments.ts'
import type { Command } from '../../plugin/config/options/options.ts'

interface Variable {
  readonly name: string
  readonly value?: string
  readonly valueFrom?: { readonly fieldRef?: { readonly fieldPath: string } }
}

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: number }
}

interface Container {
  readonly args: [Command]
  readonly env: readonly Variable[]
  readonly ports: readonly { readonly containerPort: number }[]
  readonly readinessProbe: Probe
  readonly livenessProbe: Probe
}

interface Manifest {
  readonly metadata: { readonly name: string }
  readonly spec: { readonly template?: { readonly spec: { readonly containers: readonly [Container] } } }
}

/** What Kubernetes sets in every pod beside a service named `seata`. */
const SERVICE_LINKS = { SEATA_PORT: 'tcp://10.96.0.10:8091', SEATA_SERVICE_HOST: '10.96.0.10' }

const page = readFileSync(join(import.meta.dirname, '../../docs/kubernetes.md'), 'utf8')
const manifests = [...page.matchAll(/```yaml\n([\s\S]*?)```/g)].flatMap(([, text]) =>
  parseAllDocuments(text!).map((document) => {
    if (document.errors.length > 0) throw document.errors[0]
    return document.toJS() as Manifest
  })
)

/** As the kubelet makes it, in the pod `name`. */
function environment(variables: readonly Variable[], name: string): Record<string, string> {
  const env: Record<string, string> = { ...SERVICE_LINKS }
  for (const { name: variable, value, valueFrom } of variables) {
    const found = value ?? (valueFrom?.fieldRef ? name : 'a secret')
    env[variable] = found.replace(/\$\((\w+)\)/g, (_, other: string) => env[other]!)
  }
  return env
}

test('every container on the page of Kubernetes takes its options, and opens the ports that are probed', (t) => {
  const commands = manifests.flatMap(({ metadata, spec }) => {
    const [container] = spec.template?.spec.containers ?? []
    if (!container) return []
    const { args, env, ports, readinessProbe, livenessProbe } = container
    const pod = `${metadata.name}-0`
    const { config, unknownVariables } = readArguments(args[0], [], environment(env, pod))
    t.deepEqual(unknownVariables, [], pod)
    for (const { httpGet } of [readinessProbe, livenessProbe]) t.is(httpGet.port, config.httpPort, pod)
    const first = args[0] === 'node' ? Number(config.link.split(':')[1]) : config.port
    t.deepEqual(
      ports.map(({ containerPort }) => containerPort),
      [first, config.httpPort]
    )
    if (args[0] === 'node') t.like(config, { name: pod, advertise: `${pod}.seata-nodes:9091` })
    return args
  })
  t.deepEqual(commands, ['start', 'node', 'gateway'])
})
