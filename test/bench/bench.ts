// `npm run bench`: the command line of the benchmarks. results/README.md describes the method.

import { mkdirSync } from 'node:fs'
import { namesOf } from './arguments.ts'
import { compare } from './compare.ts'
import { measureFar } from './far.ts'
import { COORDINATORS } from './hot-row/coordinators.ts'
import { measureHotRow, SALES } from './hot-row/hot-row.ts'
import { measureLong } from './long.ts'
import { measureOrder } from './order/order.ts'
import { SIDES as ORDER_SIDES, SETUPS } from './order/setups.ts'
import { SHAPES } from './order/shapes.ts'
import { measureSizes } from './order/sizes.ts'
import { useSeata } from './peer-side.ts'
import { DATA } from './servers.ts'
import { COMPARISONS, SIDES } from './sides.ts'
import { measureSnapshot } from './snapshot.ts'
import { measureStock } from './stock.ts'
import { WORKLOADS } from './workloads.ts'

const USAGE = `npm run bench -- [${Object.keys(COMPARISONS).join()}] [--sides LIST] [--only LIST] [--callers N] [--rate N] [--rounds N]
  fastify-seata beside Seata's server in these modes. gateway: Seata in file mode, with and without our gateway
  --sides  ${Object.keys(SIDES)}
  --only   ${Object.keys(WORKLOADS)}
npm run bench -- hot-row [--sides LIST] [--only LIST] [--client java,node]
  real clients on one row of MariaDB. Without --only, each side runs the sales that matter for it
  --sides  ${Object.keys(COORDINATORS)}
  --only   ${Object.keys(SALES)}
npm run bench -- order [--setups LIST] [--sides LIST] [--only LIST] [--released] [--rounds N]
  an order in Node.js, with and without a global transaction. --released adds the last release to the sides
  --setups ${Object.keys(SETUPS)}; those on MySQL need the path of its server in the variable MYSQLD
  --sides  ${Object.keys(ORDER_SIDES)}; dbos needs a folder with @dbos-inc/dbos-sdk in the variable DBOS,
           and restate one with @restatedev/restate-server and @restatedev/restate-sdk in the variable RESTATE
  --only   ${Object.keys(SHAPES)}
npm run bench -- sizes
  a backlog of messages, the replay of a key, and an HTTP participant, each small and large; also on MySQL with MYSQLD
npm run bench -- stock
  Java's client deducts random stock in MariaDB: without a coordinator, with Seata in raft mode, our cluster, and one process
npm run bench -- long
  12 minutes of empty transactions with Seata in raft mode, and as many with our cluster
npm run bench -- snapshot
  the latency of our cluster while it takes snapshots of 100,000 open transactions
npm run bench -- far
  the wait of a caller if the coordinator's database is 40 ms away
npm run bench -- all
  all of the above with their defaults. A list such as raft,stock,long also shares its warm servers
These also take:
  --seata PATH     the folder or class path of an installed Seata server; default: 2.0.0 from Maven
  --seconds S      the length of a measurement
  --max-warmup S   gives up warming a process after this time; default 600
  --publish        writes to test/bench/results, if every side was warm and all changes are committed
npm run bench -- scale [--only LIST] [--nodes LIST] [--seed N] [--lock-wait MS] [--fragments N] [--uneven] [--events] [--prices]
  clusters of 3, 6 and 12 nodes on virtual time: tcc, tables, hot, order, and row if named. --fragments: at their start.
  --uneven: all clients at one gateway. --events: what the cluster changes. --prices: instead, check the prices of the simulation against real processes on Redis`

const comparison = (name: keyof typeof COMPARISONS) => (options: string[]) => compare(name, options)

/** In the order in which they run. Seata's raft group comes last, because it cannot be paused while it is needed. */
const PARTS = {
  order: measureOrder,
  sizes: measureSizes,
  snapshot: measureSnapshot,
  far: measureFar,
  sync: comparison('sync'),
  file: comparison('file'),
  gateway: comparison('gateway'),
  'hot-row': measureHotRow,
  db: comparison('db'),
  raft: comparison('raft'),
  stock: measureStock,
  long: measureLong
}

async function measure(args: string[]): Promise<void> {
  const [list, ...options] = /^\w/.test(args[0] ?? '') ? args : ['file', ...args]
  const names: string[] = list === 'all' ? Object.keys(PARTS) : namesOf(list!, PARTS)
  for (const [name, part] of Object.entries(PARTS)) if (names.includes(name)) await part(options)
}

const args = process.argv.slice(2).flatMap((arg) => arg.split(/(?<=^--seata)=/))
try {
  mkdirSync(DATA, { recursive: true })
  if (args.includes('--seata')) useSeata(args.splice(args.indexOf('--seata'), 2)[1] ?? '')
  if (args.includes('--help')) console.log(USAGE)
  else if (args[0] !== 'scale') await measure(args)
  else if (!(await (await import('./scale/scale.ts')).measureScale(args.slice(1)))) process.exitCode = 1
} catch (error) {
  console.error(`\n${(error as Error).message}`)
  process.exitCode = 1
}
process.exit()
