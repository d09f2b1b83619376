// Makes docs/reference/errors.md from the table of errors, with a cause and a remedy for each.
import { ERRORS, type ErrorCode } from '../../tc-core/base/errors.ts'
import { exceptionOrdinal } from '../../tc-core/wire/messages/codes.ts'
import { V2_0_0 } from '../../tc-core/wire/messages/version.ts'

const ADVICE: Readonly<Record<ErrorCode, readonly [cause: string, remedy: string]>> = {
  SEATA_GLOBAL_NOT_EXIST: [
    'The transaction has ended, usually by its timeout, or it began at another coordinator.',
    'Look it up with `tx show XID`. Raise its timeout, or connect all services to the same coordinator.'
  ],
  SEATA_GLOBAL_NOT_ACTIVE: [
    'A service tried to add a branch after the transaction was decided or had timed out.',
    'Wait for all work before you commit, or raise the timeout.'
  ],
  SEATA_BRANCH_NOT_EXIST: [
    'A service reported the status of a branch that the transaction does not have, usually because it was already rolled back.',
    'Check the outcome with `tx show XID`.'
  ],
  SEATA_LOCK_CONFLICT: [
    'Another transaction holds the global lock of a row. The message names both.',
    'Retry. If it keeps happening, check whether the holder is stuck, or see [hot rows](guides/operate/hot-rows.md).'
  ],
  SEATA_LOCK_CONFLICT_FAIL_FAST: [
    'The transaction that holds the row is rolling back, and a waiting client would block that rollback.',
    'Roll back, and retry the whole transaction.'
  ],
  SEATA_LOCK_HOME_SILENT: [
    'The node that manages the locks of some rows did not answer in time.',
    'Retry. If it lasts, look for a missing node with `fastify-seata status`.'
  ],
  SEATA_APPLICATION_DATA_TOO_LONG: [
    'The data of a branch, such as the input of a TCC action, is too large.',
    'Pass an id instead of the data, or raise `maxApplicationDataBytes`.'
  ],
  SEATA_TOO_MANY_BRANCHES: [
    'The transaction has reached its limit of branches.',
    'Group statements into fewer local transactions, or raise `maxBranches`.'
  ],
  SEATA_TOO_MANY_LOCK_KEYS: [
    'One branch has changed too many rows.',
    'Change fewer rows in each local transaction, or raise `maxLockKeys`.'
  ],
  SEATA_LOCK_KEY_UNCLEAR: [
    "A primary key contains a semicolon followed by a colon. Seata's protocol uses both as separators, so the coordinator cannot tell which rows to lock.",
    'Avoid these characters in primary keys that AT transactions change.'
  ],
  SEATA_BRANCH_TOO_LARGE: [
    'The primary keys and the data of one branch together exceed a fixed limit.',
    'Split the work into several local transactions.'
  ],
  SEATA_BRANCH_NAME_TOO_LONG: [
    'The resource id, the client id or a table name of a branch is too long.',
    'Shorten the one that the message names.'
  ],
  SEATA_BRANCH_MEMORY_FULL: [
    'The coordinator has too little memory for another branch.',
    'Retry later. Resolve transactions that do not end, or add [memory](reference/processes.md#memory).'
  ],
  SEATA_BRANCH_UNCERTAIN: [
    'The gateway lost its connection to a Java server, and does not know whether the branch was registered.',
    'The transaction rolls back. Retry it as a whole.'
  ],
  SEATA_BRANCH_TYPE_UNKNOWN: [
    'The client sent a branch of a mode that the coordinator does not know.',
    'Use AT, TCC, saga or XA, with a [tested client](reference/compatibility.md#tested-clients).'
  ],
  SEATA_RESOURCE_ID_MISSING: [
    'The client registered a branch without saying which database or action it belongs to.',
    'Give the data source or TCC action a name.'
  ],
  SEATA_TOO_MANY_TRANSACTIONS: [
    'The coordinator has reached its limit of open transactions.',
    'Look for old ones with `tx list --older-than 10m`, or raise `maxTransactions`.'
  ],
  SEATA_RM_BEHIND: [
    'Your services commit or roll back branches more slowly than new transactions begin.',
    'Retry later. Find the slow service on the page Traces of the console.'
  ],
  SEATA_QUEUE_TOO_LONG: [
    'You have limited how many transactions of this name run at once, and their queue is too long.',
    'Retry later, or make these transactions faster. See [hot rows](guides/operate/hot-rows.md).'
  ],
  SEATA_HOT_ROW: [
    'Load control is queuing the transactions that want this row, and the queue is too long.',
    'Retry later. See [hot rows](guides/operate/hot-rows.md).'
  ],
  SEATA_MEMORY_FULL: [
    'The coordinator has too little memory for another transaction.',
    'Retry later. Resolve transactions that do not end, or add [memory](reference/processes.md#memory).'
  ],
  SEATA_RATE_LIMITED: [
    'Clients begin transactions faster than your rate limit allows.',
    'Retry later, or raise `beginRate` or the [rates in the access file](guides/operate/access.md#rates).'
  ],
  SEATA_SHUTTING_DOWN: [
    'This server is stopping.',
    'Retry at another server. With a [registry](guides/java/registries.md), Java clients switch in time.'
  ],
  SEATA_NAME_TOO_LONG: [
    'The application id or the transaction group is too long.',
    'Shorten it, or raise `maxNameBytes`.'
  ],
  SEATA_OTHER_APPLICATION: [
    'The option `separateApplications` is on, and the client tried to end a transaction or report a branch of another application.',
    'Let the application that began the transaction end it.'
  ],
  SEATA_SEND_COMMIT_FAILED: [
    'The transaction is committed, but a service did not answer the call to commit its branch.',
    'Do not repeat the work, because the coordinator retries the call. Check that service.'
  ],
  SEATA_SEND_ROLLBACK_FAILED: [
    'The transaction is rolled back, but a service did not answer the call to undo its branch.',
    'Check that service. The coordinator retries the call.'
  ],
  SEATA_RM_NOT_CONNECTED: [
    'No instance of the service that must commit or roll back a branch is connected.',
    'Start that service. The coordinator retries until it connects.'
  ],
  SEATA_XID_INVALID: ['The XID in the request is malformed.', 'Pass XIDs between services unchanged.'],
  SEATA_STORE_UNAVAILABLE: [
    'The coordinator cannot reach its store.',
    'Repair the store. If a commit got this error, [repeat it to learn the outcome](concepts/failover.md#while-the-store-is-away).'
  ],
  SEATA_LOCK_STORE_DOWN: [
    'The cluster has several stores, and the one that keeps the locks of these rows is down.',
    'Find that store with `fastify-seata cluster`, and bring it back.'
  ],
  SEATA_OVERLOADED: [
    'More requests are waiting at this server than its limits allow.',
    'Retry later. Check the latency of the store, or [add capacity](guides/operate/scaling.md).'
  ],
  SEATA_UNAVAILABLE: [
    'No node took over this transaction in time, because nodes or their store are down.',
    'Run `fastify-seata status`, and start what is missing. If a commit got this error, repeat it to learn the outcome.'
  ],
  SEATA_UPSTREAM_IS_GATEWAY: [
    'The option `upstream` of one gateway names another gateway instead of a Java server.',
    'Put the addresses of the Java servers into that option.'
  ],
  SEATA_CLIENT_REFUSED: [
    'No access rule admits this client, or its access key is wrong.',
    "Read the reason in the server's log, and correct the client or [the rules](guides/operate/access.md#rules-for-seata-clients)."
  ],
  SEATA_RESOURCE_REFUSED: [
    'The access rule for this client does not list this database or TCC action.',
    'Add it to `resources` in that rule.'
  ],
  SEATA_REGISTRATION_TOO_LARGE: [
    'A client connected with a name that is too long, or with too many resource ids.',
    'Shorten what the message names. See [the limits](reference/configuration.md#limits).'
  ],
  SEATA_BODY_UNREADABLE: [
    'A request is damaged, or is too large after decompression.',
    'Check the version, serializer and compressor of the client against [what is supported](reference/compatibility.md).'
  ],
  SEATA_CODEC_UNKNOWN: [
    'The client uses an unsupported serializer, such as Kryo.',
    'Set its `transport.serialization` to `seata`.'
  ],
  SEATA_COMPRESSOR_UNKNOWN: [
    'The client uses an unsupported compressor.',
    'Set its `transport.compressor` to `none` or `gzip`.'
  ],
  SEATA_NOT_A_REQUEST: [
    'The client sent a kind of message that a coordinator does not accept.',
    'Use a [tested client](reference/compatibility.md#tested-clients), or report this to the authors of yours.'
  ],
  SEATA_FRAME_INVALID: [
    'The data on the connection is not a valid Seata frame, or the frame is too large.',
    'Check which program connects, and that no proxy alters the data.'
  ],
  SEATA_NOT_REGISTERED: [
    'A client sent a request before it had registered on this connection.',
    'Let it reconnect. If this repeats, look in the log for a refused registration.'
  ],
  SEATA_TRANSPORT_UNKNOWN: ['The client uses gRPC.', 'Set its `transport.protocol` to `seata`.'],
  SEATA_IDLE: [
    'A client has stopped sending heartbeats.',
    'Check whether it is frozen or cut off, and leave its `transport.heartbeat` on.'
  ],
  SEATA_TOO_MANY_CLIENTS: [
    'The server has reached its limit of connections.',
    'Raise `maxClients` and `ulimit -n`, or add servers.'
  ],
  SEATA_TOO_MUCH_HELD: [
    'A client takes too much memory, by leaving requests incomplete or by not reading its answers.',
    'Check that client and its network.'
  ],
  SEATA_XID_TAKEN: ['A newly generated transaction id was already in use.', 'You need not do anything.'],
  SEATA_OPTION_INVALID: [
    'An option is unknown, has an invalid value, or conflicts with another.',
    'Correct the [option](reference/configuration.md) that the message names.'
  ],
  SEATA_STORE_OPEN_FAILED: [
    'The process cannot open its store.',
    'Check the URL, the login and the permissions of the folder. Test them with `fastify-seata kv-check URL`.'
  ],
  SEATA_STORE_WRONG: [
    'The store is empty, or its id differs from the option `storeId`.',
    'Correct `kv` or `cluster`. After a restore, set `storeId` to the id that the restore has printed.'
  ],
  SEATA_STORE_REFUSED: [
    'A store does not fit this cluster. For example, it belongs to another cluster, or one of several stores is missing.',
    'Give this process the same `kv`, `stores` and `join` as the others.'
  ],
  SEATA_RESTORE_UNFINISHED: [
    'A restore into this store is still running, or was interrupted.',
    'Wait for it, or run it again.'
  ],
  SEATA_BACKUP_FAILED: [
    'The command could not read the whole store, or could not write the file.',
    'Remove the cause that the message gives, and back up to a file that does not exist yet.'
  ],
  SEATA_BACKUP_DAMAGED: [
    'The file is incomplete or damaged, or is not a backup that this version can read.',
    'Copy it again, or use another backup.'
  ],
  SEATA_RESTORE_FAILED: [
    'The command could not write the backup into the store, for example because that already has data.',
    '[Restore](guides/operate/backup.md#restore) into an empty store.'
  ],
  SEATA_STORE_LOST_DATA: [
    'Records that the store had confirmed are missing.',
    'Follow the steps for [a store that loses data](reference/stores.md#a-store-that-loses-data).'
  ],
  SEATA_STORE_MOVED: [
    'This store was closed, because its data was moved or restored to another store.',
    'Set `kv` to the new store.'
  ],
  SEATA_ACCEPT_FAILED: [
    'The command `accept-loss` could not make the store usable again.',
    'Remove the cause that the message gives, or restore a backup.'
  ],
  SEATA_RESCUE_REFUSED: [
    'The command `rescue` cannot safely rebuild etcd from this folder.',
    'Read the reason in the message, and follow [the steps for a lost majority](reference/stores.md#etcd-started-by-the-nodes).'
  ],
  SEATA_RECORD_CORRUPT: [
    'A log record in the store is damaged, or was written by a newer version.',
    'If you have gone back to an earlier version, see [the upgrade notes](reference/versions.md). Otherwise restore a backup.'
  ],
  SEATA_VALUE_TOO_LARGE: [
    'The store refuses a value because of its size.',
    'Raise the limit of the store, such as `max_allowed_packet` in MySQL.'
  ],
  SEATA_SNAPSHOT_CORRUPT: [
    'A snapshot in the store is damaged or incomplete.',
    'Check the disks of the store, and [restore a backup](guides/operate/backup.md#restore).'
  ]
}

const HEADINGS = {
  'connection closed': 'Errors that close a client connection',
  'retried internally': 'Errors that the coordinator handles by itself',
  'start refused': 'Errors that prevent the startup',
  'command fails': 'Errors of commands',
  'process stops serving': 'Errors after which the process stops serving',
  'fragment stopped': 'Errors that stop the transactions of one fragment'
}

type Entry = (typeof ERRORS)[ErrorCode]

function sectionOf([code, entry]: [string, Entry]): string {
  const advice = ADVICE[code as ErrorCode]
  const text = entry.text.replaceAll('%s', '…')
  const lines = [
    text !== '…' && `Message: \`${'wrapper' in entry ? `${entry.wrapper}[${text}]` : text}\``,
    'exception' in entry && `Seata's exception code: ${entry.exception} (${exceptionOrdinal(entry.exception, V2_0_0)})`,
    `Cause: ${advice[0]}`,
    `Remedy: ${advice[1]}`
  ]
  return `### ${code}\n\n- ${lines.filter(Boolean).join('\n- ')}`
}

export function errorsPage(): string {
  const groups = Map.groupBy(Object.entries(ERRORS), ([, entry]) =>
    'effect' in entry ? HEADINGS[entry.effect] : 'Errors that clients receive'
  )
  const sections = [...groups].flatMap(([heading, errors]) => [`## ${heading}`, ...errors.map(sectionOf)])
  return `# Errors

This page lists the errors of the coordinator. The client for Node.js has [its own list](reference/client.md#errors).

Search this page for the message that you see. Clients receive only the message and Seata's exception code, and not the
names in the headings. Some of the codes have other numbers before Seata 2.0.

For a commit or rollback, Java's client ignores the message, and looks only at the transaction status in the answer. So
if the coordinator cannot tell the state of a transaction, it answers a commit with the status \`Finished\`, for which
Java raises \`CommitHeuristic\`. It answers a rollback or a status request with \`UnKnown\`.
[Java before 1.7 and seata-go](reference/compatibility.md#java-before-17) would overlook such a failure, so they get
different answers.

${sections.join('\n\n')}
`
}
