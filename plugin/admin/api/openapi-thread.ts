// Builds the OpenAPI document in a short-lived thread, because loading @fastify/swagger would hold up all transactions
// for a tenth of a second.
import { workerData } from 'node:worker_threads'
import swagger from '@fastify/swagger'
import Fastify from 'fastify'
import { answerParent } from '../../../tc-core/base/thread-answer.ts'
import { VERSION } from '../../system/version.ts'
import type { Route } from './openapi.ts'

const ABOUT = `State of the coordinator and of all its transactions, and actions on them. Errors have a JSON body with \`error\`. If the cluster has a key,
the POST requests of operators are signed with it, as docs/reference/http-api.md shows.`

const app = Fastify({ exposeHeadRoutes: false })
app.setValidatorCompiler(() => () => true)
app.setSerializerCompiler(() => JSON.stringify)
const info = { title: 'fastify-seata', version: VERSION, description: ABOUT }
await app.register(swagger, { openapi: { openapi: '3.1.0', info }, hideUntagged: true })
for (const route of workerData as readonly Route[]) app.route({ ...route, handler: async () => {} })
await app.ready()
answerParent(JSON.stringify(app.swagger()))
