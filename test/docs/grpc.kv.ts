// The nginx lines of docs/guides/java/grpc.md, with the real nginx.
import { spawn } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { grpcChannel } from '../client/grpc.ts'
import { findTool } from '../interop/processes.ts'
import { startApp } from '../support/app.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'

const PAGE = readFileSync(new URL('../../docs/guides/java/grpc.md', import.meta.url), 'utf8')

test('a stream carries more than 1 MB through grpc_pass', async (t) => {
  const [{ port }, front, folder] = [await startApp(t), await freePort(), temporaryDirectory(t)]
  const lines = /```nginx\n(.*?)```/s
    .exec(PAGE)![1]!
    .replace(/[\d.]+:8091/g, `127.0.0.1:${port}`)
    .replace('listen 8091', `listen 127.0.0.1:${front}`)
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${folder};`)
  const http = `http { access_log off; ${paths.join(' ')} ${lines} }`
  writeFileSync(join(folder, 'nginx.conf'), `daemon off; master_process off; pid pid; events {} ${http}`)
  const nginx = spawn(findTool('nginx'), ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], { stdio: 'inherit' })
  t.teardown(() => nginx.kill('SIGKILL'))
  // nginx writes this file when it listens.
  await eventually(() => existsSync(join(folder, 'pid')))
  const client = grpcChannel(t, front).client()
  await client.registerRM('stock')
  for (let i = 0; i < 25; i++) {
    const { xid } = await client.begin()
    t.like(await client.register(xid, 'stock', BranchType.TCC, '', 'x'.repeat(60_000)), { resultCode: 1 })
    t.like(await client.commit(xid), { globalStatus: GlobalStatus.Committed })
  }
})
