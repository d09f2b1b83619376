// Sends the HTTP requests of the commands, and explains the failures that all of them share.
import { peerFetch, requestPeer } from '../../../gateway/http/peer-fetch.ts'
import { fieldsOf, type HttpAnswer, type HttpRequest, reasonOf } from '../../../tc-core/base/http-client.ts'
import { withoutLogin } from '../../../tc-core/base/secrets.ts'
import { invalid } from '../../system/invalid.ts'
import { type Credentials, headersOf } from './credentials.ts'

const HOW_TO_LOG_IN =
  "set SEATA_TOKEN or SEATA_CLUSTER_KEY, or, if the server has no cluster key, run the command on the server's machine as the server's user"

export type Refusal = Pick<HttpAnswer, 'status' | 'text'>

/** A request got no answer, so it may or may not have been carried out. */
export class NoAnswer extends Error {}

/** @param at `HOST:PORT`, or the URL of our routes, as for HTTPS */
export function urlAt(at: string, name = '--at'): string {
  const url = (/^https?:/.test(at) ? at : `http://${at}`).replace(/\/$/, '')
  // A login would not be used, and messages would show it.
  if (!URL.canParse(url) || url.includes('@'))
    throw invalid(`${name} is ${withoutLogin(at)}, but must be HOST:PORT, without a login`)
  return url
}

/**
 * Resolves with any answer except 401.
 * @param at how errors name the process
 */
export async function send(at: string, url: string, request: HttpRequest): Promise<HttpAnswer> {
  const answer = await requestPeer(url, request).catch(noAnswer(at))
  if (answer.status === 401) throw unauthorized(answer.text)
  return answer
}

interface StreamRequest {
  readonly json: object
  readonly credentials: Credentials
  /** Makes the error for a status other than 2xx and 401. */
  refused(answer: Refusal): Error
  /** Makes the error for an answer that breaks off. */
  broken(reason: string): Error
}

/** Posts a request whose answer is a stream of JSON lines. It has no time limit. */
export async function* streamLines<Line>(at: string, url: string, request: StreamRequest): AsyncGenerator<Line, void> {
  const headers = { 'content-type': 'application/json', ...(await headersOf(request.credentials, url)) }
  const body = JSON.stringify(request.json)
  const response = await peerFetch(url, { method: 'POST', headers, body }).catch(noAnswer(at))
  if (response.status === 401) throw unauthorized(await response.text())
  if (!response.ok) throw request.refused({ status: response.status, text: await response.text() })
  const decoder = new TextDecoder()
  let rest = ''
  try {
    for await (const chunk of response.body!) {
      const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n')
      rest = lines.pop()!
      for (const line of lines) yield JSON.parse(line) as Line
    }
  } catch (error) {
    throw request.broken(reasonOf(error))
  }
}

function noAnswer(at: string): (error: unknown) => never {
  return (error) => {
    throw new NoAnswer(`${at} does not answer: ${reasonOf(error)}`)
  }
}

function unauthorized(text: string): Error {
  const { error, clocks } = fieldsOf(text)
  if (clocks) return new Error(String(error))
  return new Error(`${error ?? 'HTTP 401'}: ${HOW_TO_LOG_IN}`)
}
