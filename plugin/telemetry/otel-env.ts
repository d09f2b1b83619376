// Reads OpenTelemetry's environment variables by its specification: empty means unset, names are case-insensitive, and
// unknown values are ignored with a warning.
import { unescape as decoded } from 'node:querystring'
import { MAX_I32 } from '../../tc-core/base/limits.ts'
import { mayBeToken, secretsOf } from '../../tc-core/base/secrets.ts'

export type Env = Readonly<Record<string, string | undefined>>

export interface Sampling {
  /** Whether the client decides about tracing, if it sends a decision. */
  readonly followsClients: boolean
  /** The share of all other transactions that is traced. */
  readonly ratio: number
}

/** The samplers by name. A null result means that nothing is traced, whatever clients or `traceKeep` say. */
const SAMPLERS: Readonly<Record<string, (share: number) => Sampling | null>> = {
  parentbased_always_on: () => ({ followsClients: true, ratio: 1 }),
  parentbased_always_off: () => ({ followsClients: true, ratio: 0 }),
  parentbased_traceidratio: (ratio) => ({ followsClients: true, ratio }),
  always_on: () => ({ followsClients: false, ratio: 1 }),
  always_off: () => null,
  traceidratio: (ratio) => ({ followsClients: false, ratio })
}
const EXPORTERS = ['otlp', 'none']
export const PROTOCOLS = ['http/protobuf', 'http/json', 'grpc'] as const
export type Protocol = (typeof PROTOCOLS)[number]

export class OtelEnv {
  /** Log messages about the values that were ignored, each with the reason. */
  readonly warnings: string[] = []
  readonly #env: Env

  constructor(env: Env) {
    this.#env = env
  }

  #text(name: string): string {
    return this.#env[name]?.trim() ?? ''
  }

  #ignore(name: string, known: string): void {
    this.warnings.push(`${name} is ignored: ${JSON.stringify(this.#text(name))} is not supported, use ${known}`)
  }

  #choice<T extends string>(name: string, known: readonly T[]): T | undefined {
    const text = this.#text(name).toLowerCase()
    const found = known.find((one) => one === text)
    if (text !== '' && found === undefined) this.#ignore(name, known.join(', '))
    return found
  }

  /** The result is small enough for a timer, which would fire at once with a larger number. */
  number(name: string, byDefault: number, least: number = 0): number {
    const text = this.#text(name)
    if (/^\d+$/.test(text) && Number(text) >= least) return Math.min(Number(text), MAX_I32)
    if (text !== '') this.#ignore(name, `a whole number of at least ${least}`)
    return byDefault
  }

  /** A timeout (ms). The specification takes 0 for no limit, but the SDK does not. */
  timeout(name: string, byDefault: number): number {
    return this.number(name, byDefault) || MAX_I32
  }

  /** Whether traces are wanted: there is an endpoint or a named exporter, and nothing turns them off. */
  get wanted(): boolean {
    if (this.#choice('OTEL_SDK_DISABLED', ['true', 'false']) === 'true') return false
    const exporters = this.#text('OTEL_TRACES_EXPORTER')
      .toLowerCase()
      .split(/\s*,\s*/)
      .filter(Boolean)
    if (exporters.some((name) => !EXPORTERS.includes(name))) this.#ignore('OTEL_TRACES_EXPORTER', EXPORTERS.join(', '))
    if (exporters.includes('none')) return false
    const endpoints = ['OTEL_EXPORTER_OTLP_ENDPOINT', 'OTEL_EXPORTER_OTLP_TRACES_ENDPOINT']
    return exporters.includes('otlp') || endpoints.some((name) => this.#text(name) !== '')
  }

  /** The logins and tokens for the collector. */
  get secrets(): string[] {
    return ['OTEL_EXPORTER_OTLP', 'OTEL_EXPORTER_OTLP_TRACES'].flatMap((prefix) => {
      const endpoint = this.#text(`${prefix}_ENDPOINT`)
      const url = URL.parse(endpoint.includes('://') ? endpoint : `https://${endpoint}`)
      const values = this.#text(`${prefix}_HEADERS`)
        .split(',')
        .map((header) => header.slice(header.indexOf('=') + 1))
      // Take the last word, because a collector may quote a token without its `Bearer`.
      const tokens = values.map((value) => decoded(value).trim().split(' ').at(-1)!)
      return [...(url ? secretsOf(url) : [endpoint]), ...tokens.filter(mayBeToken)]
    })
  }

  get protocol(): Protocol {
    const [general, own] = ['OTEL_EXPORTER_OTLP_PROTOCOL', 'OTEL_EXPORTER_OTLP_TRACES_PROTOCOL'] as const
    return this.#choice(own, PROTOCOLS) ?? this.#choice(general, PROTOCOLS) ?? PROTOCOLS[0]
  }

  get sampler(): string | undefined {
    return this.#choice('OTEL_TRACES_SAMPLER', Object.keys(SAMPLERS))
  }

  /** The sampling that the variables choose; null if nothing is traced. */
  get sampling(): Sampling | null {
    const name = this.sampler ?? 'parentbased_always_on'
    return SAMPLERS[name]!(name.endsWith('ratio') ? this.#ratio() : 1)
  }

  #ratio(): number {
    const name = 'OTEL_TRACES_SAMPLER_ARG'
    const text = this.#text(name)
    const share = Number(text)
    if (text !== '' && share >= 0 && share <= 1) return share
    if (text !== '') this.#ignore(name, 'a number from 0 to 1')
    return 1
  }
}
