// The app's own OpenTelemetry SDK. Load it first, with `node --import ./tracing.js`.
import { HttpInstrumentation } from '@opentelemetry/instrumentation-http'
import { UndiciInstrumentation } from '@opentelemetry/instrumentation-undici'
import { NodeSDK } from '@opentelemetry/sdk-node'

const instrumentations = [new HttpInstrumentation(), new UndiciInstrumentation()]
const sdk = new NodeSDK({ instrumentations, metricReaders: [], logRecordProcessors: [] })
sdk.start()
process.once('beforeExit', () => sdk.shutdown().catch(console.error))
