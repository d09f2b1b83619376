// Builds Jaeger 2 from its Go module, with the checksums in its go.sum, and runs it with the settings of examples/tracing.

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'

const MODULE = 'github.com/jaegertracing/jaeger'
/** This version of the module contains Jaeger 2.12.0. */
const VERSION = 'v1.75.0'
const BUILD_MS = 1_800_000

/** The path of the program: JAEGER=PATH, or where an earlier run has built it. */
function programAt(): string {
  const cache = process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache')
  return process.env.JAEGER ?? join(cache, 'fastify-seata', 'jaeger-2.12.0')
}

/** Whether there is a Jaeger, or Go to build it. JAEGER=none disables it. */
export function hasJaeger(): boolean {
  if (process.env.JAEGER === 'none') return false
  return existsSync(programAt()) || spawnSync('go', ['version']).status === 0
}

/** Returns the path of the program. Builds it first if needed, which takes minutes. */
function jaegerProgram(): string {
  const program = programAt()
  if (existsSync(program)) return program
  const folder = dirname(program)
  mkdirSync(folder, { recursive: true })
  const go = (cwd: string, ...args: string[]) =>
    execFileSync('go', args, { cwd, env: { ...process.env, CGO_ENABLED: '0' }, timeout: BUILD_MS, encoding: 'utf8' })
  const { Dir } = JSON.parse(go(folder, 'mod', 'download', '-json', `${MODULE}@${VERSION}`)) as { Dir: string }
  // Go's module cache is read-only, so the build needs a copy.
  const sources = join(folder, `jaeger-${process.pid}`)
  cpSync(Dir, sources, { recursive: true })
  execFileSync('chmod', ['-R', 'u+w', sources])
  try {
    go(sources, 'build', '-trimpath', '-o', `${program}.new`, './cmd/jaeger')
    renameSync(`${program}.new`, program)
  } finally {
    rmSync(sources, { recursive: true, force: true })
  }
  return program
}

export class Jaeger {
  readonly process: ChildProcess
  readonly otlp: string
  readonly url: string
  /** `host:port` of the metrics of spans. */
  readonly metrics: string

  constructor(process: ChildProcess, otlp: string, url: string, metrics: string) {
    this.metrics = metrics
    this.process = process
    this.otlp = otlp
    this.url = url
  }

  static async start(t: TestContext): Promise<Jaeger> {
    const program = jaegerProgram()
    const at = async () => `127.0.0.1:${await freePort()}`
    const addresses: Record<string, string> = {
      4318: await at(),
      16686: await at(),
      16685: await at(),
      8889: await at()
    }
    const example = readFileSync(new URL('../../examples/tracing/jaeger.yaml', import.meta.url), 'utf8')
    const config = join(temporaryDirectory(t), 'jaeger.yaml')
    writeFileSync(
      config,
      example.replace(/[\d.]{7,}:(\d+)/g, (_, port) => addresses[port]!)
    )
    // Jaeger would send the traces of its own queries to a default address.
    const env = { ...process.env, OTEL_TRACES_SAMPLER: 'always_off' }
    const child = spawn(program, ['--config', config], { stdio: 'ignore', env })
    t.teardown(() => child.kill('SIGKILL'))
    const jaeger = new Jaeger(child, `http://${addresses[4318]}`, `http://${addresses[16686]}`, addresses[8889]!)
    await eventually(
      () =>
        fetch(`${jaeger.url}/api/services`).then(
          (response) => response.ok,
          () => false
        ),
      'an answer of Jaeger'
    )
    return jaeger
  }

  /** The same request as a search of Grafana's data source. */
  async search({ tags = {}, ...rest }: { readonly service: string; readonly tags?: object }): Promise<Trace[]> {
    const given = Object.entries({ ...rest, tags: JSON.stringify(tags) }).filter(([, value]) => value !== '')
    const response = await fetch(`${this.url}/api/traces?${new URLSearchParams(given)}`)
    return ((await response.json()) as { data: Trace[] | null }).data ?? []
  }

  /** The same request as Grafana's panel of a trace. */
  async trace(id: string): Promise<Trace | undefined> {
    return ((await (await fetch(`${this.url}/api/traces/${id}`)).json()) as { data: Trace[] | null }).data?.[0]
  }

  /** Searches traces by XID. Returns the names of the spans of each trace. */
  async find(xid: string): Promise<string[][]> {
    const found = await this.search({ service: 'fastify-seata-gateway', tags: { 'seata.xid': xid } })
    return found.map(({ spans }) => spans.map(({ operationName }) => operationName))
  }
}

export interface Trace {
  readonly traceID: string
  readonly spans: readonly {
    readonly operationName: string
    readonly startTime: number
    readonly tags: readonly { key: string; value: unknown }[]
  }[]
}
