// Forwards HTTP requests to the nodes.

import { Readable } from 'node:stream'
import httpProxy from '@fastify/http-proxy'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { peerConnector } from '../../../gateway/http/peer-fetch.ts'
import { authorization } from '../../../gateway/http/signature.ts'
import { percentDecoded } from '../../../tc-core/base/address.ts'
import { text } from '../../../tc-core/base/json-schema.ts'
import { type Secret, secretOf } from '../../../tc-core/base/secrets.ts'
import { SMALL_BODY_BYTES } from '../../http/body.ts'
import { callerOf, FOR_HEADER, FORWARDING_HEADERS, pathAtNode, USER_HEADER } from '../../http/caller.ts'
import { ERROR } from '../../http/route-options.ts'
import { CHANGE_TIMEOUT_MS } from './change-timeout.ts'
import { needAtNode } from './node-roles.ts'

/** How long a node may take to accept a connection (ms). */
const CONNECT_TIMEOUT_MS = 2_000
/** How long a node may take to answer a read (ms). */
const READ_TIMEOUT_MS = 4_000

/** The HTTP client refuses to send hop-by-hop headers. The others are about the caller, whom this gateway has checked. */
const REMOVED = ['expect', 'keep-alive', 'upgrade', 'origin', 'cookie', ...FORWARDING_HEADERS]

/** Builds the headers for the node. They are signed on the caller's behalf, so the node need not know users and tokens. */
function forwarded<T extends object>(headers: T, request: FastifyRequest, key: Secret): T {
  // The signature covers the names as they are, not percent-encoded.
  const path = percentDecoded(pathAtNode(request)!)
  return {
    ...headers,
    ...Object.fromEntries(REMOVED.map((name) => [name, undefined])),
    authorization: authorization(secretOf(key), path, Date.now(), request.method),
    [USER_HEADER]: encodeURIComponent(callerOf(request)?.name.toWellFormed() ?? ''),
    [FOR_HEADER]: request.ip
  }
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
  /** The key that signs requests to other processes. */
  readonly key: Secret
}

/** `/nodes/<name>/…` answers what `/…` answers on that node's HTTP server. */
export async function nodeProxy(scope: FastifyInstance, { httpOf, key }: NodeProxyOptions): Promise<void> {
  scope.addHook('onRoute', (route) => {
    route.bodyLimit = SMALL_BODY_BYTES
    // The proxy would log every request, including those of anonymous callers.
    route.logLevel = 'error'
    if (route.url.endsWith('*')) route.schema = { ...route.schema, ...SCHEMA }
  })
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
    handler: (request, reply, _path, options) => {
      const timeout = request.method === 'POST' ? CHANGE_TIMEOUT_MS : READ_TIMEOUT_MS
      return reply.from(pathAtNode(request)!, { ...options, timeout })
    },
    undici: { connect: peerConnector(CONNECT_TIMEOUT_MS) },
    replyOptions: {
      rewriteRequestHeaders: (request, headers) => forwarded(headers, request as FastifyRequest, key),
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
