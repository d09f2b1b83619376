// `npm run bench`: the command line of the benchmarks. results/README.md describes the method.

import { mkdirSync } from 'node:fs'
import { compare } from './compare.ts'
import { measureFar } from './far.ts'
import { COORDINATORS } from './hot-row/coordinators.ts'
import { measureHotRow, SALES } from './hot-row/hot-row.ts'
import { useSeata } from './peer-side.ts'
import { DATA } from './servers.ts'
import { COMPARISONS, SIDES } from './sides.ts'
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
npm run bench -- stock
  Java's client deducts random stock in MariaDB: without a coordinator, with Seata in db mode, and with two peers
npm run bench -- far
  the wait of a caller if the coordinator's database is 40 ms away
npm run bench -- all
  all of the above with their defaults
These also take:
  --seata PATH     the folder or class path of an installed Seata server; default: 2.0.0 from Maven
  --seconds S      the length of a measurement
  --max-warmup S   gives up warming a process after this time; default 600
  --publish        writes to test/bench/results, if every side was warm and all changes are committed
npm run bench -- scale [--only LIST] [--nodes LIST] [--seed N] [--lock-wait MS] [--grown] [--uneven] [--events] [--prices]
  clusters of 3, 6 and 12 nodes on virtual time: tcc, tables, hot, order, and row if named. --grown: from a single fragment.
  --uneven: all clients at one gateway. --events: what the cluster changes. --prices: instead, check the prices of the simulation against real processes on Redis`

async function measureAll(options: string[]): Promise<void> {
  await compare(['raft', ...options])
  await measureFar(options)
  await compare(['file,gateway', ...options])
  await measureHotRow(options)
  await compare(['db', ...options])
  await measureStock(options)
}

const args = process.argv.slice(2).flatMap((arg) => arg.split(/(?<=^--seata)=/))
try {
  mkdirSync(DATA, { recursive: true })
  if (args.includes('--seata')) useSeata(args.splice(args.indexOf('--seata'), 2)[1] ?? '')
  if (args.includes('--help')) console.log(USAGE)
  else if (args[0] === 'hot-row') await measureHotRow(args.slice(1))
  else if (args[0] === 'stock') await measureStock(args.slice(1))
  else if (args[0] === 'far') await measureFar(args.slice(1))
  else if (args[0] === 'all') await measureAll(args.slice(1))
  else if (args[0] !== 'scale') await compare(args)
  else if (!(await (await import('./scale/scale.ts')).measureScale(args.slice(1)))) process.exitCode = 1
} catch (error) {
  console.error(`\n${(error as Error).message}`)
  process.exitCode = 1
}
process.exit()
