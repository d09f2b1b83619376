// gRPC connections leave nothing behind, however they end. It counts the objects of its whole worker.
import { queryObjects } from 'node:v8'
import test from 'ava'
import { GrpcConnection } from '../../../../gateway/clients/transports/grpc-connection.ts'
import { sendDamagedGrpc } from '../../../fuzz/grpc.ts'
import { Mutator } from '../../../fuzz/mutate.ts'
import { eventually } from '../../../support/eventually.ts'
import { captureWarnings } from '../../../support/warnings.ts'
import { start } from '../../fake-upstream.ts'

test('damaged connections are freed', async (t) => {
  // queryObjects is experimental.
  captureWarnings(t)
  const { port, gateway, upstream } = await start(t)
  await Promise.all(Array.from({ length: 150 }, (_, seed) => sendDamagedGrpc(port, new Mutator(seed))))
  await eventually(() => {
    upstream.requests.length = 0
    return queryObjects(GrpcConnection, { format: 'count' }) === 0
  })
  t.is(gateway.clients.connections, 0)
})
