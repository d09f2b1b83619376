// A store that several processes share over a local socket.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import type { Storage } from '../../../../tc-core/storage/common/port.ts'
import { CHECKS } from '../../../../tc-core/storage/conformance.ts'
import { openStorage } from '../../../../tc-core/storage/open.ts'
import { serveStorage } from '../../../../tc-core/storage/shared/server.ts'
import { withProfile } from '../../../support/profile.ts'

const directory = mkdtempSync(join(tmpdir(), 'seata-shared-'))
test.after.always(() => rmSync(directory, { recursive: true, force: true }))

for (const [i, url] of [`sqlite:${join(directory, 'sqlite')}`, 'memory:'].entries()) {
  for (const check of CHECKS) {
    test.serial(`${url.split(':')[0]}, shared: ${check.name}`, async (t) => {
      const path = join(directory, `socket-${i}`)
      const real = await openStorage(url)
      const server = await serveStorage(real, path)
      const opened: Storage[] = []
      const open = async () => {
        const storage = await openStorage(`shared:${path}`)
        opened.push(storage)
        return storage
      }
      await t.notThrowsAsync(check.run(open, (name) => `${check.name.length}:${name}`))
      for (const storage of opened) await storage.close()
      await server.close()
      await real.close()
    })
  }
}

test('a frame is intact wherever it begins in the memory for the frames of one turn', async (t) => {
  const path = join(directory, 'frames')
  const real = await openStorage('memory:')
  const server = await serveStorage(real, path)
  t.teardown(() => server.close())
  for (let left = 1; left <= 40; left++) {
    const storage = await openStorage(`shared:${path}`)
    const lane = storage.lane('lane')
    const value = Buffer.from(`value ${left}`)
    // Up to here, frames take 64 KiB less `left` bytes: 22 each in addition to their values.
    const written = [30_000, 30_000, 64 * 1024 - left - 60_000 - 3 * 22].map((length) =>
      lane.set('a', Buffer.alloc(length))
    )
    written.push(lane.set(`last ${left}`, value))
    await t.notThrowsAsync(Promise.all(written), `${left} bytes before the end`)
    t.deepEqual(await real.lane('lane').get(`last ${left}`), value)
    await storage.close()
  }
})

test('the other processes learn whether the store writes to a quorum', async (t) => {
  for (const quorumWrites of [true, false]) {
    const path = join(directory, `quorum-${quorumWrites}`)
    const server = await serveStorage(
      withProfile(await openStorage('memory:'), { quorumWrites, atomicAnchors: quorumWrites }),
      path
    )
    const storage = await openStorage(`shared:${path}`)
    t.like(storage.profile, { quorumWrites, atomicAnchors: quorumWrites })
    await storage.close()
    await server.close()
  }
})
