// Lets the SDK of the host app choose the traced transactions. Our spans have a sampled parent, so its sampler would
// otherwise take them all.
import { isSampled } from '../../tc-core/base/traceparent.ts'
import { SpanName } from '../../tc-core/telemetry/span-names.ts'
import { type AppSampler, LIBRARY, openTelemetry } from '../../tc-core/telemetry/tracing.ts'

/** @param isKeepSet whether the user has asked for traces beyond the sample */
export function appSampler(isKeepSet: boolean): AppSampler {
  const { trace, ROOT_CONTEXT } = openTelemetry()
  const tracer = trace.getTracer(LIBRARY)
  let takesAll = true
  const sample = () => {
    // The API reveals a sampler's decision only through a span. This one is never ended, so it is never exported.
    const isTaken = isSampled(tracer.startSpan(SpanName.Transaction, { root: true }, ROOT_CONTEXT).spanContext())
    takesAll &&= isTaken
    return isTaken
  }
  return { sample, mayKeep: () => isKeepSet || (takesAll && sample()) }
}
