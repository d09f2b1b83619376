// The parts of the whole measurement: `npm run bench -- PART` gives each with these options, and writes results/PART.json.

export interface Part {
  readonly what: string
  /** About how long it takes on two cores. */
  readonly minutes: number
  readonly options: readonly string[]
}

// A Java server may take 15 s until its compilers are done.
const SHORT = ['--rounds', '5', '--seconds', '5', '--warmup', '1', '--first-warmup', '20']
// For small differences between two of ours.
const MANY = ['--rounds', '7', '--seconds', '2', '--warmup', '0.5', '--first-warmup', '6']
const RAFT = ['--apart', '--keep', '--sides', 'etcd,redis,peer', '--peer-mode', 'raft', '--first-warmup', '40']
// With so many callers, the Java server always has something to do. It gets less than a core, because the gateway and the load program share the other
// one, and must not be the limit. On one core its compilers take longer.
const BUSY = ['--callers', '256', '--first-warmup', '30', '--peer-share', '0.4']
const SATURATED = ['--connections', '16', '--callers', '256']
const GATEWAY = ['--rounds', '6', '--sides', 'peer,relay,gateway', '--pin', '--no-merge', '--rate', '500', ...BUSY]

export const PARTS: Readonly<Record<string, Part>> = {
  file: {
    what: 'one process beside the Java server in file mode, and the stub',
    minutes: 17,
    options: [...SHORT, '--sides', 'ours,peer,stub', '--only', 'empty,tcc,at,at4,hot,merged,idle']
  },
  floor: {
    what: 'one process beside two stubs that do nothing: one answers at once, the other when the disk has flushed',
    minutes: 4,
    options: [...SHORT, '--sides', 'ours,flushed,stub', '--only', 'empty,tcc,at']
  },
  // Single percents count here, so there are many rounds. The gateway splits merged requests; unmerged ones reach the Java server as they are.
  gateway: {
    what: 'the Java server directly, behind a gateway of ours, and behind a program that only copies bytes',
    minutes: 27,
    options: [...SHORT, ...GATEWAY, '--only', 'empty,tcc,at']
  },
  log: {
    what: "the Java server's log level: WARN and INFO, as it is shipped",
    minutes: 5,
    options: [...SHORT, '--rounds', '3', '--sides', 'peer,peer-info', '--only', 'empty,tcc,at']
  },
  db: {
    what: 'one process, and three nodes over etcd, beside the Java server in db, file and raft mode',
    minutes: 6,
    options: [
      ...[...SHORT, '--rounds', '3', '--seconds', '3', '--sides', 'ours,etcd,peer-db,peer-file,peer-raft'],
      ...['--keep', '--only', 'at']
    ]
  },
  // Java's raft servers burn CPU for minutes after they were asked anything, and take one to start: so one side after the other.
  raft: {
    what: 'three nodes and a gateway over etcd and over Redis, beside three Java servers in raft mode',
    minutes: 18,
    options: [...SHORT, ...RAFT, '--only', 'empty,tcc,at,at4']
  },
  redis: {
    what: 'one process, and three nodes over Redis, beside the Java server in redis mode',
    minutes: 10,
    options: [...SHORT, '--sides', 'ours,redis,peer,stub', '--peer-mode', 'redis', '--only', 'empty,tcc,at']
  },
  open: {
    what: "latency at 50 % and 80 % of what each can, and of ours at the peer's rates, by an open loop",
    minutes: 18,
    options: [...SHORT, '--sides', 'ours,peer', '--only', 'empty,tcc,at', '--open', '50,80']
  },
  // --seconds gives each of the four measurements another length.
  published: {
    what: 'what Seata publishes figures for: 32 clients that lock one of 3,000,000 rows each, and 64 that lock none; over etcd and over Redis',
    minutes: 42,
    options: [
      ...['--sides', 'etcd,redis', '--only', 'deduct,empty', '--connections', '64'],
      ...['--rounds', '1', '--seconds', '600', '--first-warmup', '8']
    ]
  },
  steady: {
    what: 'ten minutes without a break: how steady it is, snapshots included',
    minutes: 11,
    options: ['--sides', 'ours', '--only', 'tcc', '--rounds', '1', '--seconds', '600', '--first-warmup', '8']
  },
  live: {
    what: 'others while a snapshot of 100,000 live transactions is taken',
    minutes: 4,
    options: [...SHORT, '--rounds', '11', '--sides', 'calm,snapshots', '--only', 'live']
  },
  fragments: {
    what: 'one process with eight fragments beside one with a single fragment',
    minutes: 3,
    options: [...MANY, '--sides', 'one-fragment,eight-fragments', '--only', 'empty,at,tables', '--callers', '256']
  },
  tls: {
    what: '32 encrypted connections beside 32 plain ones',
    minutes: 5,
    options: [...MANY, '--sides', 'plain,tls', '--only', 'empty,at', '--connections', '16', '--rate', '500']
  },
  // With the usual callers, each connection carries two to four transactions, and the server often waits for them.
  'tls-peak': {
    what: 'the same with so many callers that the server is the limit',
    minutes: 2,
    options: [...MANY, '--rounds', '3', '--sides', 'plain,tls', '--only', 'empty,tcc,at', ...SATURATED]
  }
}
