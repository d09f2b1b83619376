// A stand-in for the console of Java servers, with the limits and the paging of each mode and version as Seata's sources have them.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { JavaSession } from '../../../gateway/java/console-client.ts'
import { JavaConsole } from '../../../gateway/java/java-console.ts'
import type { JavaUpstream } from '../../../gateway/java/java-upstream.ts'
import { type JavaMode, type JavaUrl, nameOf, parseJavaUrl } from '../../../gateway/java/java-url.ts'
import { parseVersion } from '../../../tc-core/wire/messages/version.ts'
import type { TestContext } from '../../support/context.ts'
import { random } from '../../tc-core/core/random.ts'

export const AT = { branchId: 1, branchType: 'AT', status: 2 }
export const TCC = { ...AT, branchType: 'TCC' }

let lastId = 0

export function session(status: number, more: Partial<JavaSession> = {}): JavaSession {
  const xid = `10.0.0.5:8091:${++lastId}`
  return { xid, status, transactionServiceGroup: 'others', beginTime: Date.now(), timeout: 60_000, ...more }
}

export function sessions(count: number, status: number, more: Partial<JavaSession> = {}): JavaSession[] {
  return Array.from({ length: count }, () => session(status, more))
}

/** One page as a database gives it: the newest first, and those of one second in any order. */
export function tablePage(all: readonly JavaSession[], number: number, size: number, next: () => number) {
  const keyed = all.map((one) => [Number(one.gmtCreate) + next(), one] as const).sort(([a], [b]) => b - a)
  return keyed.slice((number - 1) * size, number * size).map(([, one]) => one)
}

export class FakeConsole {
  sessions: JavaSession[] = []
  /** XIDs, one for each locked row. */
  locks: string[] = []
  /** Returns an answer instead of the usual one. */
  answer: (url: URL) => readonly [status: number, body: unknown] | undefined = () => undefined
  readonly requests: URL[] = []
  readonly #mode: JavaMode
  readonly #version: number
  readonly #random = random(1)

  constructor(mode: JavaMode, version = '2.0.0') {
    this.#mode = mode
    this.#version = parseVersion(version)
  }

  /**
   * @param version what the gateway takes the servers for
   * @param address of the upstream, given the port of this console
   */
  async start(t: TestContext, version = this.#version, address = (port: number) => `127.0.0.1:1?http=${port}`) {
    const server = createServer((request, response) => {
      const url = new URL(request.url!, 'http://console')
      this.requests.push(url)
      const [status, body] = this.answer(url) ?? this.#usual(url)
      response.writeHead(status).end(JSON.stringify(body))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => void server.close())
    const url = parseJavaUrl(`java:${this.#mode}://u:p@${address((server.address() as AddressInfo).port)}`) as JavaUrl
    const upstream = { url, name: nameOf(url), version, servers: [{ up: true }] }
    return { name: upstream.name, upstream, console: new JavaConsole(upstream as unknown as JavaUpstream) }
  }

  #usual({ pathname, searchParams }: URL): readonly [number, unknown] {
    const { pageNum, pageSize, status, xid } = Object.fromEntries(searchParams)
    const [number, size] = [Number(pageNum), Number(pageSize)]
    const isRedis = this.#mode === 'redis'
    const isLimited = this.#mode === 'db' || (isRedis && this.#version >= parseVersion('2.6.0'))
    const isUnknown = isRedis && Number(status) > 17 && this.#version < parseVersion('2.4.0')
    if (isUnknown || (isLimited && (size > 100 || number > 999)) || pathname.endsWith('/login')) return [500, {}]
    const page = (data: readonly unknown[], total: number) => [200, { code: '200', total, data }] as const
    const slice = <T>(all: readonly T[]) => all.slice((number - 1) * size, number * size)
    if (pathname.includes('globalLock'))
      return page(
        slice(this.locks).map((xid) => ({ xid })),
        this.locks.length
      )
    const all = this.sessions.filter(
      (one) => (status ?? `${one.status}`) === `${one.status}` && (xid ?? one.xid) === one.xid
    )
    return page(this.#mode === 'db' ? tablePage(all, number, size, () => this.#random.next()) : slice(all), all.length)
  }
}
