// The sides of a bench by their names on its command line.

import { ourCluster } from './cluster-side.ts'
import { javaGateway, javaRelay } from './gateway-side.ts'
import type { Options, SideName } from './options.ts'
import { peer } from './peer-side.ts'
import { flushingStub, ours, running, type Side, stub, traced } from './servers.ts'
import { oursOnMariaDb } from './sql-side.ts'
import { withStoreAlone } from './store-alone.ts'
import { encrypted } from './tls-side.ts'

/** None by chance: as far away as can be said. */
const NEVER = ['--snapshot-interval', '86400', '--snapshot-records', '1000000000', '--snapshot-bytes', '100000000000']

export function sideOf(name: SideName, o: Options): Side {
  const { dir, kv, running: address, runningHttpPort } = o
  switch (name) {
    case 'ours':
      return address === undefined ? ours(dir, { kv }) : running(address, runningHttpPort)
    case 'etcd':
    case 'redis':
      return withStoreAlone(name, ourCluster(name, 3))
    case 'mariadb':
      return oursOnMariaDb(dir)
    case 'calm':
      return ours(dir, { kv, name: 'no snapshots', options: NEVER })
    case 'snapshots':
      return ours(dir, { kv, name: 'snapshots', options: ['--snapshot-interval', '2'] })
    case 'plain':
      return ours(dir, { kv, name: 'plain' })
    case 'tls':
      return encrypted(dir, kv)
    case 'one-fragment':
      return ours(dir, { kv, name: '1 fragment', options: ['--fragments', '1'] })
    case 'eight-fragments':
      return ours(dir, { kv, name: '8 fragments', options: ['--fragments', '8'] })
    case 'peer':
      return peer(dir, { ...o.peer, logLevel: 'WARN' }, 'peer')
    case 'peer-info':
      return peer(dir, { ...o.peer, logLevel: 'INFO' }, 'peer INFO')
    case 'peer-db':
    case 'peer-file':
    case 'peer-raft': {
      const mode = name.slice('peer-'.length) as 'db' | 'file' | 'raft'
      return peer(dir, { ...o.peer, mode, logLevel: 'WARN' }, `peer ${mode}`)
    }
    case 'gateway':
      return javaGateway('peer')
    case 'relay':
      return javaRelay('peer')
    case 'stub':
      return stub()
    case 'flushed':
      return flushingStub(dir)
  }
}

/** @param collector where spans go */
export function sidesOf(o: Options, collector: string | null): Side[] {
  const withTraces = o.traced.map((share) => traced(o.dir, o.kv, share, collector!, o.traceLimit))
  return [...o.sides.map((name) => sideOf(name, o)), ...withTraces]
}
