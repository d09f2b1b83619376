// A proxy in front of a coordinator that can lose the answer to a commit.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { FrameReader } from '../../../tc-core/wire/frame.ts'
import { GlobalCommitResult } from '../../../tc-core/wire/messages/index.ts'
import type { TestContext } from '../../support/context.ts'

/** The first answer to a commit closes its connection instead of arriving. Further connections wait for `reopen`. Resolves with the port. */
export async function losingFirstCommit(t: TestContext, host: string, port: number, reopen = async () => {}) {
  let lost: Promise<void> | undefined
  const server = createServer(async (client) => {
    client.on('error', () => {})
    await lost
    const upstream = connect(port, host).on('error', () => {})
    const frames = new FrameReader(
      ({ bytes, bodyStart, bodyEnd }) => {
        if (lost || bodyEnd === bodyStart || bytes.readUInt16BE(bodyStart) !== GlobalCommitResult.code) return
        lost = reopen()
        client.destroy()
      },
      () => {}
    )
    upstream.on('data', (chunk: Buffer) => {
      frames.push(chunk)
      client.write(chunk)
    })
    upstream.on('close', () => client.destroy())
    client.on('close', () => upstream.destroy()).pipe(upstream)
  })
  t.teardown(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}
