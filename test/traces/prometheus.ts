// Runs Prometheus from the PATH as a separate process. All calls to it have timeouts.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stringify } from 'yaml'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'

type Answer<T> = { readonly status: string; readonly data: T }

export class Prometheus {
  readonly #url: string
  readonly #child: ChildProcess
  #said = ''

  constructor(url: string, child: ChildProcess) {
    this.#url = url
    this.#child = child
    child.stderr!.on('data', (chunk: Buffer) => (this.#said = (this.#said + chunk).slice(-4000)))
    child.on('error', (error) => (this.#said += error.message))
  }

  /** Resolves when Prometheus is ready. It is killed at the end of the test. */
  static async start(t: TestContext, settings: object): Promise<Prometheus> {
    const folder = temporaryDirectory(t)
    const file = join(folder, 'prometheus.yml')
    writeFileSync(file, stringify(settings))
    const at = `127.0.0.1:${await freePort()}`
    const args = [`--config.file=${file}`, `--storage.tsdb.path=${folder}/data`, `--web.listen-address=${at}`]
    const child = spawn('prometheus', [...args, '--enable-feature=exemplar-storage'], {
      stdio: ['ignore', 'ignore', 'pipe']
    })
    t.teardown(() => child.kill('SIGKILL'))
    const prometheus = new Prometheus(`http://${at}`, child)
    await prometheus.#ready()
    return prometheus
  }

  async #ready(): Promise<void> {
    const asked = () =>
      fetch(`${this.#url}/-/ready`, { signal: AbortSignal.timeout(PATIENCE_MS) }).then(
        ({ ok }) => ok,
        () => false
      )
    const isOver = () => this.#child.exitCode !== null || this.#child.pid === undefined
    await eventually(async () => isOver() || (await asked()), `Prometheus: ${this.#said}`)
    if (isOver()) throw new Error(`Prometheus ended: ${this.#said}`)
  }

  /** Returns null if there is no answer in time. */
  async #get<T>(path: string, query: Readonly<Record<string, string>>): Promise<T | null> {
    const url = `${this.#url}/api/v1/${path}?${new URLSearchParams(query)}`
    try {
      const answer = (await (await fetch(url, { signal: AbortSignal.timeout(PATIENCE_MS) })).json()) as Answer<T>
      return answer.status === 'success' ? answer.data : null
    } catch {
      return null
    }
  }

  /** The current values of a query. */
  async values(expr: string): Promise<number[]> {
    const data = await this.#get<{ result: { value: [number, string] }[] }>('query', { query: expr })
    return (data?.result ?? []).map(({ value }) => Number(value[1]))
  }

  /** The values of a label in these series; empty for those without it. */
  async labels(series: string, label: string): Promise<string[]> {
    const data = await this.#get<{ result: { metric: Record<string, string> }[] }>('query', { query: series })
    return [...new Set((data?.result ?? []).map(({ metric }) => metric[label] ?? ''))].sort()
  }

  /** The trace ids in the exemplars of a metric during the last minute. */
  async traces(metric: string): Promise<string[]> {
    const now = Date.now() / 1000
    const query = { query: metric, start: String(now - 60), end: String(now + 1) }
    const data = await this.#get<{ exemplars: { labels: { trace_id?: string } }[] }[]>('query_exemplars', query)
    return (data ?? []).flatMap(({ exemplars }) => exemplars.map(({ labels }) => labels.trace_id ?? ''))
  }
}

/** The complaints of promtool about metrics in text format. */
export function promtool(metrics: string): string[] {
  const options = { input: metrics, encoding: 'utf8', timeout: PATIENCE_MS } as const
  const { stdout, stderr, error } = spawnSync('promtool', ['check', 'metrics'], options)
  if (error) throw error
  return (stdout + stderr).split('\n').filter((line) => line !== '')
}
