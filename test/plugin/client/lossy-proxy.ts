// A proxy in front of a coordinator that can lose its answers.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { FrameReader } from '../../../tc-core/wire/frame.ts'
import { GlobalCommitResult } from '../../../tc-core/wire/messages/index.ts'
import type { TestContext } from '../../support/context.ts'

/** The first answer to a commit closes its connection instead of arriving. Further connections wait for `reopen`. Resolves with the port. */
export function losingFirstCommit(t: TestContext, host: string, port: number, reopen?: () => Promise<void>) {
  let commits = 0
  return losingAnswers(t, host, port, (code) => code === GlobalCommitResult.code && commits++ === 0, reopen)
}

/** The same for each message whose type `isLost` chooses. */
export async function losingAnswers(
  t: TestContext,
  host: string,
  port: number,
  isLost: (code: number) => boolean,
  reopen = async () => {}
) {
  let lost: Promise<void> | undefined
  const server = createServer({ noDelay: true }, async (client) => {
    client.on('error', () => {})
    await lost
    const upstream = connect({ port, host, noDelay: true }).on('error', () => {})
    const frames = new FrameReader(
      ({ bytes, bodyStart, bodyEnd }) => {
        if (bodyEnd === bodyStart || !isLost(bytes.readUInt16BE(bodyStart))) return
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
