// For `node --import`: lets a program import the package by its name, without a build.
import { registerHooks } from 'node:module'

const SOURCES: Readonly<Record<string, string>> = {
  'fastify-seata': new URL('../plugin/index.ts', import.meta.url).href,
  'fastify-seata-client': new URL('../plugin/client/index.ts', import.meta.url).href,
  'fastify-seata/client': new URL('../plugin/client/index.ts', import.meta.url).href,
  'fastify-seata/testing': new URL('../plugin/testing/index.ts', import.meta.url).href
}

registerHooks({ resolve: (name, context, next) => next(SOURCES[name] ?? name, context) })
