// Makes docs/reference/errors.md from the table of errors, with a cause and a remedy for each.
import { ERRORS, type ErrorCode } from '../../tc-core/base/errors.ts'
import { exceptionOrdinal } from '../../tc-core/wire/messages/codes.ts'
import { V2_0_0 } from '../../tc-core/wire/messages/version.ts'

/** The cause is null if the message already says it. */
const ADVICE: Readonly<Record<ErrorCode, readonly [cause: string | null, remedy: string]>> = {
  SEATA_GLOBAL_NOT_EXIST: [
    'The coordinator does not know this transaction. Either the transaction has already ended, usually because it timed out, or it began at another coordinator.',
    'Look up the transaction with `tx show XID`. If it timed out, raise its timeout. If it began at another coordinator, connect all services to the same coordinator.'
  ],
  SEATA_GLOBAL_NOT_ACTIVE: [
    'A service tried to add a branch after the transaction was decided or had timed out.',
    'Commit only after all calls to other services have returned. If the transaction timed out, raise its timeout.'
  ],
  SEATA_BRANCH_NOT_EXIST: [
    'A service reported the status of a branch that the transaction does not have, usually because the branch was already rolled back.',
    'Check the outcome with `tx show XID`.'
  ],
  SEATA_LOCK_CONFLICT: [
    'Another transaction holds the global lock of a row. The message shows the row, and the XID of the transaction that holds the lock.',
    'Retry. If the error keeps occurring, check whether the transaction that holds the lock is stuck. If many transactions compete for the row, see [hot rows](guides/operate/hot-rows.md).'
  ],
  SEATA_LOCK_CONFLICT_FAIL_FAST: [
    "Another transaction holds the global lock of the row, and is rolling back. To restore the row, that rollback needs the database's own row lock, which your local transaction holds. Waiting would block both transactions, so your branch fails at once.",
    'Roll back, and retry the whole transaction.'
  ],
  SEATA_LOCK_HOME_SILENT: [
    'Row locks are divided among the [fragments](reference/glossary.md) of a cluster. This branch needs a lock from a fragment whose leader did not answer in time.',
    'Retry. If the error persists, look for a missing node with `fastify-seata status`.'
  ],
  SEATA_APPLICATION_DATA_TOO_LONG: [
    'The data of a branch, such as the arguments of a TCC action, is too large.',
    'Pass an id instead of the data, or raise `maxApplicationDataBytes`.'
  ],
  SEATA_TOO_MANY_BRANCHES: [null, 'Group statements into fewer local transactions, or raise `maxBranches`.'],
  SEATA_TOO_MANY_LOCK_KEYS: [
    'One branch has changed too many rows. The *lock key* in the message is the list of all rows that the branch asks to lock.',
    'Change fewer rows in each local transaction, or raise `maxLockKeys`.'
  ],
  SEATA_LOCK_KEY_UNCLEAR: [
    "A changed row has a primary key such as `A;12:30`, with a semicolon and later a colon. Seata's protocol lists the rows to lock as `TABLE:KEY;TABLE:KEY`, so the coordinator cannot tell whether `12` is a table name or part of the key.",
    'Avoid these characters in primary keys that AT transactions change.'
  ],
  SEATA_BRANCH_TOO_LARGE: [
    'The primary keys and the data of one branch together exceed a fixed limit.',
    'Split the work into several local transactions.'
  ],
  SEATA_CALL_TOO_LARGE: [
    'The client could not read the call that commits or rolls back this branch.',
    'Pass an id instead of the data, or use TCP. See [gRPC](guides/java/grpc.md).'
  ],
  SEATA_BRANCH_NAME_TOO_LONG: [null, 'Shorten the id or table name that the message mentions.'],
  SEATA_BRANCH_MEMORY_FULL: [
    null,
    'Retry later. Free memory by resolving stuck transactions, or give the coordinator more [memory](reference/processes.md#memory).'
  ],
  SEATA_BRANCH_UNCERTAIN: [
    "A gateway forwarded the request to one of Seata's Java servers, and lost the connection before the answer arrived. So the gateway does not know whether the branch was registered.",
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
    null,
    'Look for old transactions with `tx list --older-than 10m`, or raise `maxTransactions`.'
  ],
  SEATA_RM_BEHIND: [
    'This service has too many commits and rollbacks to catch up on, so it gets no new branch or saga.',
    'Retry later. Check the service and its database.'
  ],
  SEATA_QUEUE_TOO_LONG: [
    null,
    'Retry later, or make these transactions faster. See [hot rows](guides/operate/hot-rows.md).'
  ],
  SEATA_HOT_ROW: [null, 'Retry later. See [hot rows](guides/operate/hot-rows.md).'],
  SEATA_MEMORY_FULL: [
    null,
    'Retry later. Free memory by resolving stuck transactions, or give the coordinator more [memory](reference/processes.md#memory).'
  ],
  SEATA_RATE_LIMITED: [
    null,
    'Retry later, or raise `beginRate` or the [rates in the access file](guides/operate/access.md#rates).'
  ],
  SEATA_SECOND_COORDINATOR: [
    "One of Seata's Java servers has begun transactions in the database that this server has taken over.",
    "Stop either Seata's servers or ours. See [when a server refuses](reference/seata-settings.md#when-a-server-refuses-to-start)."
  ],
  SEATA_SHUTTING_DOWN: [
    null,
    'Retry at another server. To avoid this error, let Java clients find their servers through a [service registry](guides/java/registries.md). A stopping server leaves the registry first, so the clients have time to switch.'
  ],
  SEATA_NAME_TOO_LONG: [
    "The client's application id or transaction group (`tx-service-group`) is too long.",
    'Shorten that name, or raise `maxNameBytes`.'
  ],
  SEATA_OTHER_APPLICATION: [
    "The client tried to end another application's transaction, or to report the status of another application's branch. The option `separateApplications` forbids both.",
    'Commit or roll back a transaction only from the application that began it.'
  ],
  SEATA_SEND_COMMIT_FAILED: [
    'The coordinator has decided to commit, but a service did not answer the call to commit its branch.',
    'Do not run the transaction again: the coordinator keeps trying to commit the branch. Check the service that did not answer.'
  ],
  SEATA_SEND_ROLLBACK_FAILED: [
    'The coordinator has decided to roll back, but a service did not answer the call to undo its branch.',
    'Check the service that did not answer. The coordinator retries the call.'
  ],
  SEATA_RM_NOT_CONNECTED: [
    'No instance of the service that must commit or roll back a branch is connected.',
    'Start that service. The coordinator retries until the service connects.'
  ],
  SEATA_XID_INVALID: [null, 'Pass XIDs between services unchanged.'],
  SEATA_STORE_UNAVAILABLE: [
    null,
    'Repair the store. If a commit got this error, [repeat the commit to learn the outcome](concepts/failover.md#while-the-store-is-away).'
  ],
  SEATA_LOCK_STORE_DOWN: [null, 'Find the store that is down with `fastify-seata cluster`, and bring it back.'],
  SEATA_OVERLOADED: [
    null,
    'Retry later. Check the latency of the store, or [add capacity](guides/operate/cluster.md#scale-out).'
  ],
  SEATA_UNAVAILABLE: [
    'The [fragment](reference/glossary.md) in the message has lost its leader. No other node took over in time, because the other nodes or the store are down.',
    'Run `fastify-seata status`, and restart the nodes or the store that it reports as down. If a commit got this error, repeat the commit to learn the outcome.'
  ],
  SEATA_UPSTREAM_IS_GATEWAY: [
    'Gateway A forwards requests to gateway B, because its option `upstream` lists B as if B were a Java server. B refuses the requests with this message, in which "there" means gateway A.',
    'On gateway A, set `upstream` to the addresses of the Java servers.'
  ],
  SEATA_CLIENT_REFUSED: [
    "No access rule admits this client, or the client's access key is wrong.",
    "Read the reason in the server's log, and correct the client or [the rules](guides/operate/access.md#rules-for-seata-clients)."
  ],
  SEATA_RESOURCE_REFUSED: [null, 'Add the resource id from the message to `resources` in that rule.'],
  SEATA_REGISTRATION_TOO_LARGE: [
    null,
    'The message says which value is too long. Shorten that value. See [the limits](reference/configuration.md#limits).'
  ],
  SEATA_BODY_UNREADABLE: [
    'A request is damaged, or is too large after decompression.',
    'Check the version, serializer and compressor of the client against [what is supported](reference/compatibility.md).'
  ],
  SEATA_CODEC_UNKNOWN: [null, "Set the client's `transport.serialization` to `seata`."],
  SEATA_COMPRESSOR_UNKNOWN: [null, "Set the client's `transport.compressor` to `none` or `gzip`."],
  SEATA_NOT_A_REQUEST: [
    null,
    'Use a [tested client](reference/compatibility.md#tested-clients), or report this error to the authors of your client.'
  ],
  SEATA_FRAME_INVALID: [
    'The data on the connection is not a valid Seata frame, or the frame is too large.',
    'Check which program connects, and that no proxy alters the data.'
  ],
  SEATA_NOT_REGISTERED: [
    'A client sent a request before it had registered on this connection.',
    "Let the client reconnect. If the error repeats, look in the server's log for a refused registration."
  ],
  SEATA_IDLE: [
    null,
    "Check whether the client is frozen or has lost its network connection. Keep the client's setting `transport.heartbeat` on."
  ],
  SEATA_TOO_MANY_CLIENTS: [null, 'Raise `maxClients` and `ulimit -n`, or add servers.'],
  SEATA_TOO_MUCH_HELD: [
    'The gateway is buffering too much data, and this client has the largest share. Either the client sends incomplete requests, or it does not read the answers.',
    'Check that client and its network.'
  ],
  SEATA_XID_TAKEN: [null, 'You need not do anything.'],
  SEATA_OPTION_INVALID: [
    'An option is unknown, has an invalid value, or conflicts with another.',
    'Correct the [option](reference/configuration.md) that the message names.'
  ],
  SEATA_STORE_OPEN_FAILED: [
    null,
    "Check the store's URL and credentials. For a local store, check the permissions of its folder. Then test the store with `fastify-seata kv-check URL`."
  ],
  SEATA_STORE_WRONG: [
    null,
    'Check that the `kv` and `cluster` options point to the right store and cluster. If you have restored a backup, set the option `storeId` to the id that the command `restore` printed.'
  ],
  SEATA_STORE_REFUSED: [
    "The configured stores do not match this cluster. For example, a store belongs to another cluster, or one of the cluster's stores is missing.",
    "Set the options `kv`, `stores` and `join` to the same values as on the cluster's other processes."
  ],
  SEATA_RESTORE_UNFINISHED: [null, 'Wait for the restore to finish. If it was interrupted, run it again.'],
  SEATA_BACKUP_FAILED: [
    null,
    'Fix the problem that the message describes, and back up to a file that does not exist yet.'
  ],
  SEATA_BACKUP_DAMAGED: [
    'The file is incomplete or damaged, or is not a backup that this version can read.',
    'Copy the file again, or use another backup.'
  ],
  SEATA_RESTORE_FAILED: [null, '[Restore](guides/operate/backup.md#restore) into an empty store.'],
  SEATA_STORE_LOST_DATA: [
    'Records that the store had confirmed as written are missing.',
    'Follow the steps for [a store that loses data](guides/operate/backup.md#a-store-that-loses-data).'
  ],
  SEATA_STORE_MOVED: [null, 'Set the option `kv` to the new store.'],
  SEATA_ACCEPT_FAILED: [
    'The command `accept-loss` could not make the store usable again.',
    'Fix the problem that the message describes, or restore a backup.'
  ],
  SEATA_RESCUE_REFUSED: [
    null,
    'Read the reason in the message, and follow [the steps for a lost majority](reference/managed-etcd.md).'
  ],
  SEATA_RECORD_CORRUPT: [
    'A log record in the store is damaged, or was written by a newer version.',
    'If you have gone back to an earlier version, see [the upgrade notes](CHANGELOG.md). Otherwise restore a backup.'
  ],
  SEATA_VALUE_TOO_LARGE: [null, "Raise the store's size limit, such as `max_allowed_packet` in MySQL."],
  SEATA_SNAPSHOT_CORRUPT: [
    null,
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
    'exception' in entry &&
      entry.exception !== 'Unknown' &&
      `Seata's exception code: ${entry.exception} (${exceptionOrdinal(entry.exception, V2_0_0)})`,
    advice[0] && `Cause: ${advice[0]}`,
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

Search this page for the message that you see. A client receives only the message and Seata's exception code, not the
\`SEATA_…\` name that this page uses as a heading. Each entry shows the exception code with its number in parentheses,
unless it is Unknown (0). These are the numbers of Seata 2.0 and later; earlier versions number some codes differently.

The Java client reads only the status in the answer to a commit or rollback. If the outcome is
[unknown](concepts/failover.md#while-the-store-is-away), a commit gets the status \`Finished\`, and a rollback or a status
request gets \`UnKnown\`.

The [glossary](reference/glossary.md) explains the terms.

${sections.join('\n\n')}
`
}
