// Tells an app why its OpenTelemetry SDK gets no spans from the coordinator.
import { hasTracerProvider, warnIfSdkIsIgnored } from '../../tc-core/base/app-sdk.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import { openTelemetry } from '../../tc-core/telemetry/tracing.ts'

/** We have to poll, because the API has no event for a new SDK (ms). */
const CHECK_MS = 2_000

/** Call this when the coordinator chooses where its spans go. Returns a function that checks for the last time. */
export function watchSdk(logger: Logger): () => void {
  warnIfSdkIsIgnored(openTelemetry, logger)
  let hasSdk = hasTracerProvider()
  const check = () => {
    if (hasSdk || !hasTracerProvider()) return
    hasSdk = true
    logger.warn(
      {},
      "the coordinator's spans do not reach the OpenTelemetry SDK: start the SDK before you register the plugin"
    )
  }
  const timer = setInterval(check, CHECK_MS).unref()
  return () => {
    clearInterval(timer)
    check()
  }
}
