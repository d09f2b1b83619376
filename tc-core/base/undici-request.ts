// A request as the diagnostics channels of undici show it.

export const CREATE = 'undici:request:create'

export interface UndiciRequest {
  readonly origin: string | URL
  readonly host: string | null
  readonly method: string
  readonly path: string
  /** Alternating names and values. A library may bring undici 5, which publishes one text on the same channel. */
  headers: unknown[] | string
  addHeader(name: string, value: string): unknown
}

export type Header = [name: string, value: unknown]

export function pairsOf(headers: readonly unknown[]): Header[] {
  return headers.flatMap((name, i): Header[] => (i % 2 === 0 ? [[String(name), headers[i + 1]]] : []))
}

export function headersOf({ headers }: UndiciRequest): Header[] {
  return pairsOf(typeof headers === 'string' ? headers.split(/: (.*)\r\n/).slice(0, -1) : headers)
}

export function setHeaders(request: UndiciRequest, headers: readonly Header[]): void {
  const isText = typeof request.headers === 'string'
  request.headers = isText ? headers.map((pair) => `${pair.join(': ')}\r\n`).join('') : headers.flat()
}
