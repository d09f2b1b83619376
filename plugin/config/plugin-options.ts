// The options of the plugin, with hints for editors. Do not edit: `npm run docs` writes this file from options/options.ts.
import type { Choice, Choices, Duration, Integer, List, Size, Switch } from './options/written.ts'

export type PluginOptions = {
  /** Address to listen on. 0.0.0.0 opens the ports to the network. Allowed: an address or host name, without a port. Default: `127.0.0.1`. */
  host?: string
  /** Port for Seata clients. 0 takes a free port. Allowed: a whole number, 0 to 65535. Default: `8091`. */
  port?: Integer
  /** The groups of HTTP routes that this process serves. `console` includes `api`. See the list of groups (docs/guides/node/plugin.md#routes). Allowed: all, none, or some of health,metrics,discovery,api,console,services. Default: `all`. */
  routes?: Choices<'all' | 'none' | 'health' | 'metrics' | 'discovery' | 'api' | 'console' | 'services'>
  /** Serves the HTTP routes at this separate address, instead of adding them to your app. The port 0 takes a free port. Allowed: HOST:PORT. */
  routesAddress?: string
  /** Name of this process. The name of a node must be unique in the cluster and stay the same after a restart. Default: the host name. Allowed: up to 64 letters, digits, dots, dashes and underscores. */
  name?: string
  /** Addresses of one or more nodes, as in their option `link`. The gateway learns the other nodes from them. With this option, the plugin runs only a gateway and opens no store. Allowed: HOST:PORT,HOST:PORT,…. */
  nodes?: List
  /** Java servers that serve transactions behind this gateway: `java:MODE://HOST:PORT,…` with MODE file, raft, db or redis. See Java servers (docs/guides/java/migration.md#java-servers-behind-a-gateway). */
  upstream?: List
  /** Service registries in which the gateway registers as a Seata server does: URLs, separated by spaces. See registries (docs/guides/java/registries.md). Allowed: nacos://HOST:PORT and other URLs. */
  registry?: List
  /** Restricts the group names that clients with `registry.type = "raft"` may ask for. The name `default` is always allowed. Without this option, the server answers for every name. Allowed: NAME,NAME,…. */
  discoveryGroups?: List
  /** A fixed address of the HTTP port of all servers, such as a Service of Kubernetes. Java clients with discovery ask there when all servers that they know are gone. Allowed: HOST:PORT. */
  discoveryAddress?: string
  /** Seconds for which a server keeps serving after SIGTERM, so that Java and Go clients can switch to another. It applies if they find the servers through a registry or discovery. Ctrl-C does not wait. Allowed: a whole number of seconds, 0 to 3600. Default: `13`. */
  shutdownWait?: Duration
  /** URL of a trace in your tracing system, with `{trace}` in place of its id. The web pages link to it. Allowed: a URL with {trace}. */
  traceUrl?: string
  /** Address at which clients reach this server, or at which other processes reach this node. It is announced in registries and is part of every XID. The port 0 stands for the port that the process listens on. Default: the address on which it listens, or the first address of the machine if it listens on all. Allowed: HOST:PORT of at most 44 characters. */
  advertise?: string
  /** The store in which the coordinator keeps its data. See stores (docs/reference/stores.md). Allowed: sqlite:DIR, lmdb:DIR, memory:, etcd:DIR, etcd[s]://[USER:PASSWORD@]HOST:PORT[,HOST:PORT…], redis[s]://[USER:PASSWORD@]HOST:PORT[,HOST:PORT…][?reads=linearizable], mysql://USER:PASSWORD@HOST/DATABASE, postgres://USER:PASSWORD@HOST/DATABASE. Default: `sqlite:./data`. */
  kv?: string
  /** Forms one coordinator with all other processes that have this option and the same store. It is on by default with MySQL and PostgreSQL. See peers (docs/guides/operate/peers.md). Default: `false`. */
  peers?: Switch
  /** Declares that this server is one of several, so that it reports a private store in a local folder as a problem. You rarely set it yourself: it is turned on if Seata's settings have the mode db or redis and you give no `kv`. Default: `false`. */
  needsSharedStore?: Switch
  /** A separate address at which other peers connect to this one. They use this port and the next higher one. Default: they use the port for Seata clients. Allowed: HOST:PORT. */
  peerLink?: string
  /** Refuses to start unless the store has this id, which protects against an emptied or wrong store. /health/detail shows the id as `storeId`. Allowed: four groups of four hex digits, such as 3f9a-07c2-e415-b86d, perhaps with a dot and a generation. */
  storeId?: string
  /** Name of the cluster. Coordinators with different names keep separate data, even in the same store. Allowed: up to 64 letters, digits, dots, dashes and underscores. Default: `default`. */
  cluster?: string
  /** Secret with which all peers, nodes and gateways authenticate each other. Changes over HTTP then need this key or a login. Without it, nodes accept every process, and peers use a key from their store. Prefer the variable, because other users of the machine can see flags. */
  clusterKey?: string
  /** Whether connections must be encrypted, once `tlsCert` is set. `optional` also accepts plain connections, and `required` refuses them. `verified` also requires a client certificate that `tlsCa` has signed. Default: `optional`. */
  tls?: Choice<'optional' | 'required' | 'verified'>
  /** Overrides `tls` for the connections of Seata clients. Java and Go clients have no TLS, so they need `optional` or a tunnel. Default: the value of `tls`. */
  tlsClients?: Choice<'optional' | 'required' | 'verified' | ''>
  /** PEM file with the certificate of this process and its chain. With it, all ports accept TLS. The process reloads the file when it changes. Allowed: the path of a file. */
  tlsCert?: string
  /** PEM file with the private key of the certificate. Default: the key is read from the file of `tlsCert`. Allowed: the path of a file. */
  tlsKey?: string
  /** PEM file with the certificate authorities that this process trusts for other processes and for clients. Default: those that Node.js trusts. Allowed: the path of a file. */
  tlsCa?: string
  /** YAML or JSON file with users, tokens and rules for clients (docs/guides/operate/access.md). Without it, everybody who reaches a port may use it. The process reloads the file when it changes. Allowed: the path of a file. */
  access?: string
  /** YAML or JSON file with the names, callback URLs and secrets of services that take part over plain HTTP (docs/guides/http-participants.md). The process reloads the file when it changes. Allowed: the path of a file. */
  participants?: string
  /** The transaction group of the transactions that services begin over HTTP. Allowed: a name without spaces, colons and commas. Default: `default_tx_group`. */
  participantsGroup?: string
  /** File in which the process records operators' actions, logins and refused requests, as JSON lines. `-` writes them to the standard output. Allowed: the path of a file. */
  auditLog?: string
  /** Additional host names under which people open the web console, such as that of a proxy. A server without logins refuses requests from web pages under any name that it does not know. Allowed: NAME,NAME:PORT,…. */
  allowedHosts?: List
  /** Refuses every HTTP request whose `Host` is not an IP address, a name of this machine, or listed in `allowedHosts`. This protects against DNS rebinding, and applies to programs as well as browsers. Default: `false`. */
  checkHost?: Switch
  /** A second cluster key that this process accepts, so that you can replace the key (docs/guides/operate/security.md#the-cluster-key) without downtime. */
  acceptedClusterKey?: string
  /** URL of the webhook, chat bot or Alertmanager that receives alerts (docs/guides/operate/on-call.md#send-alerts). Set it on all peers, nodes and gateways. Allowed: http://… or https://…. */
  alertUrl?: string
  /** The format in which alerts are sent (docs/guides/operate/on-call.md#send-alerts). With auto, the process recognizes chat bots by `alertUrl`, and uses json for other receivers. Default: `auto`. */
  alertFormat?: Choice<'auto' | 'json' | 'dingtalk' | 'wecom' | 'feishu' | 'slack' | 'alertmanager'>
  /** Secret that signs alerts. Prefer the variable, because other users of the machine can see flags. */
  alertSecret?: string
  /** Address at which people open the web console, such as `https://seata.example.com/ui/`. Alerts and traces link to it. If it is not set, an alert links to the console of the process that sends it, if that has one. Allowed: http://… or https://…. */
  consoleUrl?: string
  /** Number of shards into which a new cluster divides its transactions. An existing cluster ignores this option, and adds fragments by itself. Allowed: a whole number, 1 to 128. Default: `1`. */
  fragments?: Integer
  /** Splits the row locks of every table into this many parts, which different fragments can manage. It applies only to a new cluster. You rarely need it, because the cluster spreads busy tables by itself. Allowed: a whole number, 1 to 1024. Default: `1`. */
  lockParts?: Integer
  /** @deprecated No effect. */
  shardingStrategy?: string
  /** How a gateway chooses the fragment for a new transaction. With rows, it prefers the fragment that managed the row locks of earlier transactions with the same name, which saves messages between nodes. With none, it ignores where the locks are. Default: `rows`. */
  beginAffinity?: Choice<'rows' | 'none'>
  /** Keeps recent spans in memory for the page Traces (docs/guides/operate/tracing.md) of the console. A gateway does so only if it serves the console. Default: `true`. */
  consoleTraces?: Switch
  /** Number of transaction names that a process counts separately, for the page Traces (docs/guides/operate/tracing.md) and for metrics. It counts further names together. 0 turns the counting off. Allowed: a whole number, 0 to 250. Default: `100`. */
  countedNames?: Integer
  /** Kinds of transactions that are traced even if sampling has left them out. Their trace starts at the moment when they roll back, time out or become slow. Allowed: none, or some of rollback,timeout,slow. Default: `rollback,timeout,slow`. */
  traceKeep?: Choices<'none' | 'rollback' | 'timeout' | 'slow'>
  /** Maximum number of transactions that each process traces per second. `traceKeep` may add up to the same number again. Allowed: a whole number, 0 or more. Default: `100`. */
  traceLimit?: Integer
  /** Duration in ms from which traceKeep treats a transaction as slow. Allowed: a whole number of ms, 1 or more. Default: `10000`. */
  traceSlow?: Duration
  /** Delay in ms before phase two of a transaction is retried. Allowed: a whole number of ms, 10 or more. Default: `1000`. */
  retryPeriod?: Duration
  /** Time in ms, counted from the begin, after which the coordinator stops retrying a commit and leaves it to an operator. With -1, it retries forever. Allowed: a whole number of ms, -1 or more. Default: `-1`. */
  maxCommitRetryTimeout?: Duration
  /** Time in ms, counted from the begin, after which the coordinator stops retrying a rollback and leaves it to an operator. With -1, it retries forever. Allowed: a whole number of ms, -1 or more. Default: `-1`. */
  maxRollbackRetryTimeout?: Duration
  /** Releases the row locks of a transaction whose rollback has failed. Other transactions may then build on data that should have been undone. Default: `false`. */
  rollbackFailedUnlockEnable?: Switch
  /** Roll back instead of committing if a Java client from 2.4 to 2.6 has reported a failed XA branch. See XA (docs/reference/compatibility.md#xa-with-java-24-to-26). Default: `false`. */
  rollbackFailedXa?: Switch
  /** Lets an application commit or roll back only the transactions that it began, and report the status of only its own branches. See rules for clients (docs/guides/operate/access.md#what-applications-can-do-to-each-other). Default: `false`. */
  separateApplications?: Switch
  /** Transactions that take turns because they want the same hot row (docs/guides/operate/hot-rows.md). With `purchase=1`, one transaction named `purchase` runs at a time. For a name without a number, the coordinator searches for a limit once it sees lock conflicts. At a gateway, the option applies only to Java servers. Allowed: transaction names with commas between them, each with an optional limit such as =1, * for all, or empty for none. */
  loadControl?: List
  /** Lets a branch wait in a queue for a locked row while its holder has had it for less than this many ms. 0: it is refused at once. See hot rows (docs/guides/operate/hot-rows.md). Allowed: a whole number of ms, 0 to 800. Default: `0`. */
  lockWait?: Duration
  /** Time in ms for which the coordinator keeps retrying an XA branch that its database does not know (XAER_NOTA). It starts when the timeout of the transaction passes, and is at least as long as that timeout. Afterwards, the coordinator treats the branch as finished. Allowed: a whole number of ms, 0 or more. Default: `60000`. */
  xaerNotaRetryTimeout?: Duration
  /** Time in ms that the coordinator waits for a service to commit or roll back a branch. Allowed: a whole number of ms, 100 or more. Default: `15000`. */
  rpcTcRequestTimeout?: Duration
  /** Age in days at which the coordinator tells services in AT mode to delete leftover undo logs. Allowed: a whole number of days, 1 to 32767. Default: `7`. */
  undoLogSaveDays?: Duration
  /** Interval in ms at which the coordinator tells services in AT mode to delete old undo logs. Allowed: a whole number of ms, 1000 to 2147483647. Default: `86400000`. */
  undoLogDeletePeriod?: Duration
  /** Maximum number of seconds between two snapshots. A snapshot saves the current state, so that older log records can be deleted from the store. Allowed: a whole number of seconds, 1 to 86400. Default: `600`. */
  snapshotInterval?: Duration
  /** Maximum number of log records between two snapshots. Allowed: a whole number, 1 or more. Default: `200000`. */
  snapshotRecords?: Integer
  /** Takes a snapshot when the log has grown by this many bytes since the last one. Allowed: a whole number of bytes, 1 or more. Default: `67108864`. */
  snapshotBytes?: Size
  /** Number of days for which you can look up ended transactions, unless `historyBytes` is used up first. 0 turns this history off. Allowed: a whole number of days, 0 to 36500. Default: `30`. */
  historyDays?: Duration
  /** Space in bytes that the history of ended transactions may use in the store. Half of it is reserved for transactions that failed, were rolled back or were slow. 0 turns the history off. Allowed: a whole number of bytes, 0 or more. Default: `268435456`. */
  historyBytes?: Size
  /** Maximum number of open transactions in one fragment. New ones then begin in other fragments, or are refused if all are full. In an existing cluster, change the setting of the same name (docs/guides/operate/cluster.md#settings) instead. Allowed: a whole number, 1 to 2147483647. Default: `500000`. */
  maxTransactions?: Integer
  /** Maximum number of branches in one transaction. The coordinator refuses further ones. Allowed: a whole number, 1 to 2147483647. Default: `5000`. */
  maxBranches?: Integer
  /** Maximum number of rows that one branch may lock. The coordinator refuses a branch with more. Allowed: a whole number, 1 to 2147483647. Default: `50000`. */
  maxLockKeys?: Integer
  /** Maximum length in bytes of a transaction name, an application id or a transaction group. The coordinator shortens a longer transaction name, and refuses to begin transactions for a longer id or group. Allowed: a whole number of bytes, 1 to 2147483647. Default: `512`. */
  maxNameBytes?: Size
  /** Maximum size in bytes of the data that a client stores with a branch, such as the input of a TCC action. The coordinator refuses a branch with more. Allowed: a whole number of bytes, 1 to 2147483647. Default: `64000`. */
  maxApplicationDataBytes?: Size
  /** Number of ended transactions whose outcome each fragment remembers, so that it can answer a repeated commit or rollback. Allowed: a whole number, 1 to 2147483647. Default: `1000000`. */
  maxOutcomes?: Integer
  /** Maximum number of client connections. The server closes further ones. Allowed: a whole number, 1 to 2147483647. Default: `10000`. */
  maxClients?: Integer
  /** Maximum number of unanswered requests on one client connection. At this limit, the server stops reading from that connection until it has caught up. Allowed: a whole number, 1 to 2147483647. Default: `20000`. */
  maxInFlight?: Integer
  /** Number of unanswered requests, over all connections, at which the server refuses new transactions so that open ones can end. Keep it below `maxInFlight`, or a single busy connection is paused before this protection starts. Allowed: a whole number, 1 to 2147483647. Default: `5000`. */
  maxWaiting?: Integer
  /** Maximum number of transactions that all clients together may begin per second at this server. It refuses further ones. 0 means no limit. Rules for clients (docs/guides/operate/access.md#rates) can limit single applications. Allowed: a whole number, 0 to 2147483647. Default: `0`. */
  beginRate?: Integer
  /** With `beginRate`: how many transactions may begin at once after a quiet period. With 0, it equals `beginRate`. Allowed: a whole number, 0 to 2147483647. Default: `0`. */
  beginBurst?: Integer
  /** Maximum number of requests that may wait for a new leader during a failover or an outage of the store. The server refuses further ones. Allowed: a whole number, 1 to 2147483647. Default: `50000`. */
  maxParked?: Integer
}
