// Forwards HTTP requests to the nodes.

import { Readable } from 'node:stream'
import httpProxy from '@fastify/http-proxy'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { peerConnector } from '../../../gateway/http/peer-fetch.ts'
import { authorization } from '../../../gateway/http/signature.ts'
import { percentDecoded } from '../../../tc-core/base/address.ts'
import { text } from '../../../tc-core/base/json-schema.ts'
import { SMALL_BODY_BYTES } from '../../http/body.ts'
import { callerOf, pathAtNode, requireKey, USER_HEADER } from '../../http/caller.ts'
import { ERROR } from '../../http/route-options.ts'
import { needAtNode } from './node-roles.ts'

/** How long a node may take to accept a connection (ms). */
const CONNECT_TIMEOUT_MS = 2_000
/** How long a node may take to answer (ms). This is longer than the node tries to write a change of the cluster. */
const REQUEST_TIMEOUT_MS = 4_000

/**
 * Builds the headers for the node, and adds the caller's address. Hop-by-hop headers are removed, because the HTTP
 * client refuses to send them. `Origin` is removed too, because only this gateway can check it.
 */
function forwarded<T extends object>(headers: T, ip: string): T {
  const removed = { expect: undefined, 'keep-alive': undefined, upgrade: undefined, origin: undefined }
  return { ...headers, ...removed, 'x-forwarded-for': ip }
}

/**
 * Signs the request on behalf of a caller whom this gateway has authenticated, so the node need not know users and
 * tokens.
 */
function signed(request: FastifyRequest, key: string): object {
  const caller = callerOf(request)
  if (!caller || key === '') return {}
  // The signature covers the names as they are, not percent-encoded.
  const path = percentDecoded(pathAtNode(request)!)
  const authorized = authorization(key, path, Date.now(), request.method)
  return { authorization: authorized, cookie: undefined, [USER_HEADER]: encodeURIComponent(caller.name.toWellFormed()) }
}

const SCHEMA = {
  summary: 'What the HTTP API of a node answers, through this gateway; POST works as well',
  tags: ['health'],
  // Further parameters are allowed, because the prefix under which our routes are registered may have some.
  params: {
    type: 'object',
    properties: { node: text('Name of the node'), '*': text('Path at the node, for example health') }
  },
  response: { 200: { description: 'The answer of the node' }, 404: ERROR, 502: ERROR, 504: ERROR }
}

export interface NodeProxyOptions {
  readonly httpOf: (node: string) => string | undefined
  /** The key of the cluster; empty if it has none. */
  readonly key: string
}

/** `/nodes/<name>/…` answers what `/…` answers on that node's HTTP server. */
export async function nodeProxy(scope: FastifyInstance, { httpOf, key }: NodeProxyOptions): Promise<void> {
  const checkKey = requireKey(key)
  scope.addHook('onRoute', (route) => {
    route.bodyLimit = SMALL_BODY_BYTES
    // The proxy would log every request, including those of anonymous callers.
    route.logLevel = 'error'
    if (route.url.endsWith('*')) route.schema = { ...route.schema, ...SCHEMA }
  })
  // All routes of a node that have a body need the key, so it is checked before the body is read.
  scope.addHook('onRequest', async (request, reply) =>
    request.method === 'GET' || request.method === 'HEAD' ? undefined : checkKey(request, reply)
  )
  scope.removeAllContentTypeParsers()
  // The proxy passes streams on unchanged. The node checks the content type and the schema.
  scope.addContentTypeParser('*', { parseAs: 'buffer' }, (_request, bytes, done) =>
    done(null, bytes.length === 0 ? undefined : Readable.from([bytes], { objectMode: false }))
  )
  const nodeOf = (request: FastifyRequest) => (request.params as { node: string }).node
  scope.register(httpProxy, {
    upstream: '',
    prefix: '/nodes/:node',
    rewritePrefix: '/',
    config: {
      seataForwarded: true,
      seataRole: (request: FastifyRequest) => needAtNode(request.method, pathAtNode(request)!)
    },
    proxyPayloads: false,
    handler: (request, reply, _path, options) => reply.from(pathAtNode(request)!, options),
    undici: {
      connect: peerConnector(CONNECT_TIMEOUT_MS),
      headersTimeout: REQUEST_TIMEOUT_MS,
      bodyTimeout: REQUEST_TIMEOUT_MS
    },
    replyOptions: {
      rewriteRequestHeaders: (request, headers) => ({
        ...forwarded(headers, request.ip),
        ...signed(request as FastifyRequest, key)
      }),
      getUpstream: (request) => `http://${httpOf(nodeOf(request as FastifyRequest))}`,
      onError: (reply, { error }) => {
        const status = (error as { statusCode?: number }).statusCode === 504 ? 504 : 502
        reply.code(status).send({ error: `node ${nodeOf((reply as FastifyReply).request)} does not answer` })
      }
    },
    preHandler: async (request: FastifyRequest, reply: FastifyReply) => {
      const node = nodeOf(request)
      if (httpOf(node) === undefined) return reply.code(404).send({ error: `there is no node ${node} in the cluster` })
      return undefined
    }
  })
}
