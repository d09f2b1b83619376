// Adds a single feature to an app, with the parsers and serializers that it has in the product.
import type { FastifyInstance } from 'fastify'
import { useOwnFormats } from '../../plugin/http/own-formats.ts'
import type { Feature } from '../../plugin/server/features.ts'

export function addFeature<Needs>(app: FastifyInstance, feature: Feature<Needs>, context: NoInfer<Needs>, prefix = '') {
  const inScope = (scope: FastifyInstance) => {
    useOwnFormats(scope)
    return feature(scope, context)
  }
  app.register(inScope, { prefix })
}
