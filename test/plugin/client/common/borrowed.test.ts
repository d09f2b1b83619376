// A dependency that lacks something private on which a protection relies must fail the start. Nothing here connects.
import test, { type ExecutionContext } from 'ava'
import Fastify from 'fastify'
import mysql from 'mysql2'
import pg from 'pg'
import client from '../../../../plugin/client/index.ts'
import { checkDriver } from '../../../../plugin/client/wrapping/wrappers.ts'
import { startApp } from '../../../support/app.ts'
import { startClient } from '../../../support/node-client.ts'

const lacks = (name: string) => ({
  code: 'SEATA_DEPENDENCY_UNSUPPORTED',
  message: new RegExp(`lacks ${name}, which is`)
})

/** Hides a member, wherever the object has it from. */
const without = <T extends object>(object: T, name: string): T =>
  new Proxy(object, { has: (target, key) => key !== name && key in target })

const mysqlPool = () => mysql.createPool({ host: '127.0.0.1' })

function withCommandsWithout(name: string) {
  const pool: any = mysqlPool()
  const { query } = pool
  pool.query = function (...args: unknown[]) {
    return without(query.apply(this, args), name)
  }
  return pool
}

test('a pool is not wrapped if its driver lacks a private member', async (t) => {
  const { api } = await startClient(t, (await startApp(t, { routes: 'none' })).port)
  const pools = {
    _clients: without(new pg.Pool(), '_clients'),
    _pulseQueue: without(new pg.Pool(), '_pulseQueue'),
    _allConnections: without(mysqlPool(), '_allConnections'),
    _freeConnections: without(mysqlPool(), '_freeConnections'),
    _queryOptions: withCommandsWithout('_queryOptions'),
    _streamFactory: withCommandsWithout('_streamFactory'),
    _connection: withCommandsWithout('_connection')
  }
  for (const [name, pool] of Object.entries(pools))
    for (const wrap of [api.at, api.xa]) t.throws(() => wrap(pool), lacks(name))
  for (const pool of [new pg.Pool(), mysqlPool(), mysqlPool().promise()]) t.notThrows(() => checkDriver(pool))
})

/** The plugin comes after the scope of the route, and has the decorators of @fastify/cookie. */
async function startWithCookies(t: ExecutionContext, symbol: string): Promise<void> {
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  const { port } = await startApp(t, { routes: 'none' })
  await app.register(client, { applicationId: 'shop', servers: [`127.0.0.1:${port}`] })
  await app.register(async (scope) => scope.post('/', { config: { transaction: true } }, () => ''))
  app.decorate('serializeCookie', () => '')
  app.decorateReply('setCookie', () => {}).decorateReply(Symbol(symbol), null)
  await app.ready()
}

test('an app does not start if its cookie plugin hides the pending cookies', async (t) => {
  await startWithCookies(t, 'fastify.reply.setCookies')
  await t.throwsAsync(startWithCookies(t, 'renamed'), lacks('fastify.reply.setCookies'))
})
