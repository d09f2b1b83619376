// The XID of an incoming request: hidden from the app, and used only if the app trusts the caller.
import type { FastifyRequest } from 'fastify'
import { SeataError } from '../common/errors.ts'
import { checkXid, XID_HEADERS } from '../common/xid.ts'
import { WORK_HEADER, XID_SPELLINGS } from '../outgoing/headers.ts'

/** Says whether the caller may make this request a part of its transaction. It runs after all `preHandler` hooks. */
export type Trust = (request: FastifyRequest) => boolean | Promise<boolean>

const NAMES = XID_HEADERS.map((name) => name.toLowerCase())
const offers = new WeakMap<FastifyRequest, unknown[]>()
const arrivals = new WeakMap<FastifyRequest, number>()

/**
 * Notes the arrival time of a request that asks for a work report, and removes the header, which a proxy must not pass
 * on. To be called after `hideXid`.
 */
export function noteArrival(request: FastifyRequest): void {
  const { headers } = request.raw
  if (headers[WORK_HEADER] === undefined) return
  if (offers.get(request)?.includes(headers[WORK_HEADER])) arrivals.set(request, performance.now())
  delete headers[WORK_HEADER]
}

/** Undefined if the caller has not asked for a report. */
export function msSinceArrival(request: FastifyRequest): number | undefined {
  const arrival = arrivals.get(request)
  return arrival === undefined ? undefined : performance.now() - arrival
}

/**
 * Removes the XID headers from the request, because a proxy forwards all headers, and Java services join any XID that
 * they get.
 */
export function hideXid(request: FastifyRequest): void {
  const { headers } = request.raw
  for (const name of XID_SPELLINGS) {
    if (headers[name] === undefined) continue
    // As in Java's filter, an empty header counts as none.
    if (NAMES.includes(name) && headers[name] !== '')
      offers.set(request, [...(offers.get(request) ?? []), headers[name]])
    delete headers[name]
  }
}

/** Throws SEATA_XID_INVALID, but only for a trusted caller. */
export async function trustedXid(request: FastifyRequest, trust: Trust | undefined): Promise<string | undefined> {
  const offered = offers.get(request)
  if (!offered) return undefined
  if ((await trust?.(request)) !== true) {
    request.log.info('the XID of the request is ignored, because the option trust does not accept the caller')
    return undefined
  }
  const [xid, other = xid] = offered
  checkXid(xid)
  if (other !== xid) throw new SeataError('SEATA_XID_INVALID', `${XID_HEADERS.join(' and ')} differ`, { xid })
  return xid
}
