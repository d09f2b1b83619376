// What the commands use of OpenTelemetry's SDK. The build bundles it into this file: an SDK accepts only few versions
// of @opentelemetry/api, so as a dependency it would conflict with the SDK of an app.
export {
  defaultResource,
  detectResources,
  envDetector,
  hostDetector,
  processDetector,
  resourceFromAttributes
} from '@opentelemetry/resources'
export { AlwaysOnSampler, BatchSpanProcessor, type SpanExporter, TracerProvider } from '@opentelemetry/sdk-trace'

export const EXPORTERS = {
  grpc: () => import('@opentelemetry/exporter-trace-otlp-grpc'),
  'http/json': () => import('@opentelemetry/exporter-trace-otlp-http'),
  'http/protobuf': () => import('@opentelemetry/exporter-trace-otlp-proto')
}
