// The options of the plugin, with hints for editors. Do not edit: `npm run docs` writes this file from options/options.ts.
import type { Choice, Choices, Duration, Integer, List, Size, Switch } from './options/written.ts'

export type PluginOptions = {
  /** Address to listen on. 0.0.0.0 opens the ports to the network. Allowed: an address or host name, without a port. Default: `127.0.0.1`. */
  host?: string
  /** Port for Seata clients. 0 takes a free port. Allowed: a whole number, 0 to 65535. Default: `8091`. */
  port?: Integer
  /** The HTTP routes that are served. `console` includes `api`. See the plugin (docs/guides/node/plugin.md#routes). Allowed: all, none, or some of health,metrics,discovery,api,console,services. Default: `all`. */
  routes?: Choices<'all' | 'none' | 'health' | 'metrics' | 'discovery' | 'api' | 'console' | 'services'>
  /** Serves the HTTP routes at an address of their own, and adds none to the app. The port 0 takes a free one. Allowed: HOST:PORT. */
  routesAddress?: string
  /** Name of this process. The name of a node must be unique in the cluster and stay the same after a restart. Default: the host name. Allowed: up to 64 letters, digits, dots, dashes and underscores. */
  name?: string
  /** Link addresses of one or more nodes; the gateway learns the others from them. With this option the plugin is a gateway and has no store. Allowed: HOST:PORT,HOST:PORT,…. */
  nodes?: List
  /** Java servers that serve transactions behind this gateway: `java:MODE://HOST:PORT,…` with MODE file, raft, db or redis. See Java servers (docs/guides/java/migration.md#java-servers-behind-a-gateway). */
  upstream?: List
  /** Service registries in which the gateway registers as a Seata server does: URLs, separated by spaces. See registries (docs/guides/java/registries.md). Allowed: nacos://HOST:PORT and other URLs. */
  registry?: List
  /** The groups that clients with `registry.type = "raft"` may ask for, besides `default`. Without this option, every name is served. Allowed: NAME,NAME,…. */
  discoveryGroups?: List
  /** A fixed address of the HTTP port of all servers, such as a Service of Kubernetes. Java clients with discovery ask there when all servers that they know are gone. Allowed: HOST:PORT. */
  discoveryAddress?: string
  /** Seconds for which a stopping peer or gateway still serves Java and Go clients that find it by a registry or by discovery. Ctrl-C does not wait. Allowed: a whole number of seconds, 0 to 3600. Default: `13`. */
  shutdownWait?: Duration
  /** URL of a trace in your tracing system, with `{trace}` in place of its id. The web pages link to it. Allowed: a URL with {trace}. */
  traceUrl?: string
  /** Address that clients use to reach the coordinator; it is part of every XID. The port 0 stands for the one that it listens on. For a node: the link address that others use. Default: the address on which it listens, or the first address of the machine if it listens on all. Allowed: HOST:PORT of at most 44 characters. */
  advertise?: string
  /** The store that holds the log. Allowed: sqlite:DIR, lmdb:DIR, memory:, etcd:DIR, etcd[s]://[USER:PASSWORD@]HOST:PORT[,HOST:PORT…], redis[s]://[USER:PASSWORD@]HOST:PORT[,HOST:PORT…][?reads=linearizable], mysql://USER:PASSWORD@HOST/DATABASE, postgres://USER:PASSWORD@HOST/DATABASE. Default: `sqlite:./data`. */
  kv?: string
  /** Serves together with all processes that have this option and the same store. It is on by default with MySQL and PostgreSQL. See peers (docs/guides/operate/peers.md). Default: `false`. */
  peers?: Switch
  /** Says that other servers must see the same row locks, so that a store in a folder is a problem. Seata's modes db and redis set it unless `kv` is given. Default: `false`. */
  needsSharedStore?: Switch
  /** Address at which other peers reach this one. They use the next port too. Default: they use the port for Seata clients. Allowed: HOST:PORT. */
  peerLink?: string
  /** The id that the store must have, as `storeId` in /health/detail shows it. An emptied or wrong store is then refused at the start. Allowed: four groups of four hex digits, such as 3f9a-07c2-e415-b86d, perhaps with a dot and a generation. */
  storeId?: string
  /** Name of the cluster. It is part of every key in the store. Allowed: up to 64 letters, digits, dots, dashes and underscores. Default: `default`. */
  cluster?: string
  /** Secret that operators need to change anything over HTTP, and shared by all nodes and gateways: links without it are refused. If it is empty, everybody is accepted. Prefer the variable, because other users of the machine can see flags. */
  clusterKey?: string
  /** With a certificate: `optional` accepts plain connections as well, `required` only encrypted ones, and `verified` only those with a certificate of `tlsCa`. Default: `optional`. */
  tls?: Choice<'optional' | 'required' | 'verified'>
  /** Like `tls`, for Seata clients alone. Those in Java and Go need `optional` or a tunnel. Default: as `tls`. */
  tlsClients?: Choice<'optional' | 'required' | 'verified' | ''>
  /** Certificate of this process, with its chain (PEM). All ports accept encrypted connections then. Read again when it changes. Allowed: the path of a file. */
  tlsCert?: string
  /** Private key of the certificate (PEM). Default: it is in the file of the certificate. Allowed: the path of a file. */
  tlsKey?: string
  /** Certificates of the authorities that sign those of other processes and of clients (PEM). Default: those that Node.js trusts. Allowed: the path of a file. */
  tlsCa?: string
  /** Users, tokens and rules for clients (YAML or JSON). Without it, everybody who reaches a port may use it. Read again when it changes. Allowed: the path of a file. */
  access?: string
  /** Lets services take part in transactions over plain HTTP (docs/guides/http-participants.md): their names, URLs and secrets (YAML or JSON). Read again when it changes. Allowed: the path of a file. */
  participants?: string
  /** The transaction group of the transactions that services begin over HTTP. Allowed: a name without spaces, colons and commas. Default: `default_tx_group`. */
  participantsGroup?: string
  /** Records every action and every refused access here, as lines of JSON. `-` writes them to the standard output. Allowed: the path of a file. */
  auditLog?: string
  /** Further names under which browsers reach this server, such as that of a proxy. Without logins, requests from pages of other origins are refused. Allowed: NAME,NAME:PORT,…. */
  allowedHosts?: List
  /** Also refuses requests whose `Host` is neither an IP address, nor a name of this machine, nor in `allowedHosts`. This applies to programs too. Default: `false`. */
  checkHost?: Switch
  /** Another cluster key that is accepted too, to change the key while the cluster runs. */
  acceptedClusterKey?: string
  /** Sends alerts (docs/guides/operate/on-call.md#alerts) there: to a webhook, a chat robot or Alertmanager. Set it on all nodes and gateways. Allowed: http://… or https://…. */
  alertUrl?: string
  /** The format of alerts (docs/guides/operate/on-call.md#alerts). auto: that of the chat robot in `alertUrl`, otherwise json. Default: `auto`. */
  alertFormat?: Choice<'auto' | 'json' | 'dingtalk' | 'wecom' | 'feishu' | 'slack' | 'alertmanager'>
  /** Secret that signs alerts. Prefer the variable, because other users of the machine can see flags. */
  alertSecret?: string
  /** Address at which people open the web console, such as `https://seata.example.com/ui/`. Alerts and traces link to it. Default for alerts: that of this process, if it has one. Allowed: http://… or https://…. */
  consoleUrl?: string
  /** Number of fragments of a new cluster: by default 1 for a single process, and 8 for nodes. An existing cluster keeps its number. Allowed: a whole number, 1 to 128. Default: `1`. */
  fragments?: Integer
  /** Number of parts into which the row locks of every table are divided, in a new cluster. Rarely needed: the cluster spreads busy tables by itself. Allowed: a whole number, 1 to 1024. Default: `1`. */
  lockParts?: Integer
  /** @deprecated No effect. */
  shardingStrategy?: string
  /** Where transactions begin. rows: in the fragment that holds the row locks which earlier transactions of the same name needed, unless it is busy. none: in any fragment. Default: `rows`. */
  beginAffinity?: Choice<'rows' | 'none'>
  /** Keeps recent spans in memory for the page Traces (docs/guides/operate/tracing.md) of the console. A gateway does so only if it serves the console. Default: `true`. */
  consoleTraces?: Switch
  /** Transaction names that a process counts separately, for the page Traces (docs/guides/operate/tracing.md) and for metrics. Further names are counted together. 0: nothing is counted. Allowed: a whole number, 0 to 250. Default: `100`. */
  countedNames?: Integer
  /** Transactions that are traced even if sampling leaves them out, from the moment at which they roll back, time out or turn out to be slow. Allowed: none, or some of rollback,timeout,slow. Default: `rollback,timeout,slow`. */
  traceKeep?: Choices<'none' | 'rollback' | 'timeout' | 'slow'>
  /** Maximum number of traced transactions for each second and process. The same limit applies separately to traceKeep. Allowed: a whole number, 0 or more. Default: `100`. */
  traceLimit?: Integer
  /** Duration in ms from which traceKeep treats a transaction as slow. Allowed: a whole number of ms, 1 or more. Default: `10000`. */
  traceSlow?: Duration
  /** Delay in ms before phase two of a transaction is retried. Allowed: a whole number of ms, 10 or more. Default: `1000`. */
  retryPeriod?: Duration
  /** Time in ms after the begin at which an unfinished commit is given up. -1: never. Allowed: a whole number of ms, -1 or more. Default: `-1`. */
  maxCommitRetryTimeout?: Duration
  /** Time in ms after the begin at which an unfinished rollback is given up. -1: never. Allowed: a whole number of ms, -1 or more. Default: `-1`. */
  maxRollbackRetryTimeout?: Duration
  /** Unlock the rows of a rollback that is given up. Other transactions may then read or change dirty data. Default: `false`. */
  rollbackFailedUnlockEnable?: Switch
  /** Roll back instead of committing if a Java client from 2.4 to 2.6 has reported a failed XA branch. See XA (docs/reference/compatibility.md#xa-with-java-24-to-26). Default: `false`. */
  rollbackFailedXa?: Switch
  /** An application may end only transactions that it began, and report only on its own branches. See rules for clients (docs/guides/operate/access.md#what-applications-can-do-to-each-other). Default: `false`. */
  separateApplications?: Switch
  /** Transactions that take turns because they want the same hot row (docs/guides/operate/hot-rows.md). With `purchase=1`, one transaction named `purchase` runs at a time. For a name without a number, the coordinator searches for a limit once it sees lock conflicts. At a gateway, the option applies only to Java servers. Allowed: transaction names with commas between them, each with an optional limit such as =1, * for all, or empty for none. */
  loadControl?: List
  /** Lets a branch wait in a queue for a locked row while its holder has had it for less than this many ms. 0: it is refused at once. See hot rows (docs/guides/operate/hot-rows.md). Allowed: a whole number of ms, 0 to 800. Default: `0`. */
  lockWait?: Duration
  /** Time in ms after the transaction timeout from which an XA branch that its database does not know counts as done. Allowed: a whole number of ms, 0 or more. Default: `60000`. */
  xaerNotaRetryTimeout?: Duration
  /** Timeout in ms for a phase-two request to an RM. Allowed: a whole number of ms, 100 or more. Default: `15000`. */
  rpcTcRequestTimeout?: Duration
  /** Number of days for which AT resources keep undo logs. Allowed: a whole number of days, 1 to 32767. Default: `7`. */
  undoLogSaveDays?: Duration
  /** Interval in ms of the requests to delete old undo logs. Allowed: a whole number of ms, 1000 to 2147483647. Default: `86400000`. */
  undoLogDeletePeriod?: Duration
  /** Maximum number of seconds between two snapshots. Allowed: a whole number of seconds, 1 to 86400. Default: `600`. */
  snapshotInterval?: Duration
  /** Maximum number of log records between two snapshots. Allowed: a whole number, 1 or more. Default: `200000`. */
  snapshotRecords?: Integer
  /** Maximum size of the log in bytes between two snapshots. Allowed: a whole number of bytes, 1 or more. Default: `67108864`. */
  snapshotBytes?: Size
  /** How long ended transactions can be looked up, in days. 0: not at all. Allowed: a whole number of days, 0 to 36500. Default: `30`. */
  historyDays?: Duration
  /** Space for ended transactions in the store, in bytes, for all fragments together. Half of it is for those that failed, were rolled back or were slow. 0: none are kept. Allowed: a whole number of bytes, 0 or more. Default: `268435456`. */
  historyBytes?: Size
  /** Live transactions in one fragment. Further begins go to other fragments, or are refused. For nodes, it counts for a new cluster only, like `replicas`. Allowed: a whole number, 1 to 2147483647. Default: `500000`. */
  maxTransactions?: Integer
  /** Branches of one transaction. Further ones are refused. Allowed: a whole number, 1 to 2147483647. Default: `5000`. */
  maxBranches?: Integer
  /** Rows in the lock key of one branch. A branch with more is refused. Allowed: a whole number, 1 to 2147483647. Default: `50000`. */
  maxLockKeys?: Integer
  /** Bytes of a transaction name, an application id or a transaction service group. Longer transaction names are cut; begins with a longer id or group are refused. Allowed: a whole number of bytes, 1 to 2147483647. Default: `512`. */
  maxNameBytes?: Size
  /** Bytes of the application data of a branch. A branch with more is refused. Allowed: a whole number of bytes, 1 to 2147483647. Default: `64000`. */
  maxApplicationDataBytes?: Size
  /** Ended transactions of a fragment whose outcome is kept for repeated requests. Allowed: a whole number, 1 to 2147483647. Default: `1000000`. */
  maxOutcomes?: Integer
  /** Connections of Seata clients. Further ones are closed. Allowed: a whole number, 1 to 2147483647. Default: `10000`. */
  maxClients?: Integer
  /** Unanswered requests of one connection. At the limit the connection is not read (backpressure). Allowed: a whole number, 1 to 2147483647. Default: `20000`. */
  maxInFlight?: Integer
  /** Unanswered requests of all connections. At the limit begins are refused, so that running transactions can end. Keep it below `maxInFlight`; otherwise a single connection is held back first. Allowed: a whole number, 1 to 2147483647. Default: `5000`. */
  maxWaiting?: Integer
  /** New transactions per second of all clients together. Further ones are refused. 0: no limit. Rules for clients (docs/guides/operate/access.md#rates) can limit single applications. Allowed: a whole number, 0 to 2147483647. Default: `0`. */
  beginRate?: Integer
  /** With `beginRate`: how many transactions may begin at once after a pause. 0: as many as in a second. Allowed: a whole number, 0 to 2147483647. Default: `0`. */
  beginBurst?: Integer
  /** Requests that wait while their fragment has no leader. Further ones are refused. Allowed: a whole number, 1 to 2147483647. Default: `50000`. */
  maxParked?: Integer
}
