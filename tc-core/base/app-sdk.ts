// Whether the process has an OpenTelemetry SDK, and whether our spans reach it.
import type { ContextManager, TextMapPropagator, TraceAPI } from '@opentelemetry/api'
import type { Logger } from './logger.ts'

/** All copies of the API 1.x share the SDK under this global key. */
const KEY = Symbol.for('opentelemetry.js.api.1')
const registered = ():
  | { version: string; trace?: object; context?: ContextManager; propagation?: TextMapPropagator }
  | undefined => Reflect.get(globalThis, KEY)

export function hasTracerProvider(): boolean {
  return registered()?.trace !== undefined
}

/** The context manager of the SDK. Unlike the API, this needs no modules to be loaded. */
export function contextManager(): ContextManager | undefined {
  return registered()?.context
}

/** The names of the headers that the SDK sends. Undefined without an SDK. */
export function propagatedFields(): string[] | undefined {
  return registered()?.propagation?.fields?.()
}

let checked: object | undefined

/**
 * A copy of the API silently ignores an SDK that an older copy has registered. This says so once for each SDK, and is
 * cheap to call again.
 * @param api returns our copy
 */
export function warnIfSdkIsIgnored(api: () => { trace: TraceAPI }, logger: Logger): void {
  const sdk = registered()
  if (sdk?.trace === undefined || sdk.trace === checked) return
  checked = sdk.trace
  if (api().trace.getTracerProvider() === sdk.trace) return
  logger.warn(
    {},
    `Seata's spans do not reach the OpenTelemetry SDK: it uses @opentelemetry/api ${sdk.version}, and fastify-seata has a newer copy. ` +
      `Add @opentelemetry/api@${sdk.version} to the app's dependencies, and run "npm dedupe" or "pnpm dedupe"`
  )
}
