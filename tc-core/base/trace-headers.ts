// Lets each trace header leave the process only once. A proxy forwards those of its caller, OpenTelemetry's
// instrumentation of undici appends its own, and the next service ignores a `traceparent` that comes twice.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { propagatedFields } from './app-sdk.ts'
import { CREATE, type Header, headersOf, setHeaders, type UndiciRequest } from './undici-request.ts'

const LISTS: readonly string[] = ['tracestate', 'baggage']
const users = new Set<object>()

/** Covers all requests of undici and fetch. Returns a function that undoes it. */
export function sendTraceHeadersOnce(): () => void {
  const user = {}
  if (users.add(user).size === 1) subscribe(CREATE, onCreate)
  return () => {
    if (users.delete(user) && users.size === 0) unsubscribe(CREATE, onCreate)
  }
}

function onCreate(message: unknown): void {
  const given = propagatedFields()
  if (!given) return
  const fields = ['traceparent', ...LISTS, ...given.map((name) => name.toLowerCase())]
  const { request } = message as { request: UndiciRequest }
  const { addHeader } = request
  merge(request, fields)
  // The instrumentation may have subscribed after us.
  request.addHeader = (name, value) => {
    addHeader.call(request, name, value)
    merge(request, fields)
    return request
  }
}

/** The newest value wins, as with node:http. In a list, that goes for each key. */
function merge(request: UndiciRequest, fields: readonly string[]): void {
  const headers = headersOf(request)
  const first = new Map<string, Header>()
  const kept = headers.filter((header) => {
    const name = header[0].toLowerCase()
    const earlier = first.get(name)
    if (earlier) earlier[1] = LISTS.includes(name) ? withUniqueKeys(`${header[1]},${earlier[1]}`) : header[1]
    else if (fields.includes(name)) first.set(name, header)
    return !earlier
  })
  if (kept.length < headers.length) setHeaders(request, kept)
}

function withUniqueKeys(list: string): string {
  const byKey = Map.groupBy(list.split(',').filter(Boolean), (member) => member.split('=', 1)[0]!.trim())
  return Array.from(byKey.values(), ([member]) => member).join()
}
