// The recorded bytes of real gRPC clients, and of a server that they have worked with.
import { readFileSync } from 'node:fs'

export interface GrpcCapture {
  readonly client: readonly Buffer[]
  readonly server: readonly Buffer[]
}

/** One for each connection. */
export function grpcCaptures(name: 'seata-go' | 'java-2.6.0'): GrpcCapture[] {
  const lines = readFileSync(new URL(`grpc/${name}.jsonl`, import.meta.url), 'utf8')
    .trim()
    .split('\n')
  const chunks = lines.map((line) => JSON.parse(line) as { connection: number; from: string; hex: string })
  return [...Map.groupBy(chunks, ({ connection }) => connection).values()].map((own) => {
    const of = (side: string) => own.filter(({ from }) => from === side).map(({ hex }) => Buffer.from(hex, 'hex'))
    return { client: of('client'), server: of('server') }
  })
}
