// Makes docs/reference/seata-settings.md from the table of the settings of Seata's server.
import { OPTIONS } from '../../plugin/config/options/options.ts'
import type { Row } from '../../plugin/config/seata/row.ts'
import { ROWS } from '../../plugin/config/seata/table.ts'
import { tableOf } from './table.ts'

function code(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ')
}

const isDocumented = (key: string) => !OPTIONS.some((option) => option.key === key && option.isObsolete)

function sentence(doc: string): string {
  return doc === '' ? '' : `${doc[0]!.toUpperCase()}${doc.slice(1)}.`
}

/** Keys with the same reason are in one row. */
function byReason(rows: readonly Row[]): string[][] {
  const reasons = [...new Set(rows.map(({ doc }) => doc))]
  return reasons.map((doc) => [code(rows.filter((row) => row.doc === doc).flatMap(({ keys }) => keys)), sentence(doc)])
}

export function seataSettingsPage(): string {
  const used = ROWS.filter(({ options }) => options !== undefined && !options.includes('config'))
  const sources = ROWS.filter(({ options }) => options?.includes('config')).flatMap(({ keys }) => keys)
  const others = ROWS.filter(({ options }) => options === undefined)
  return `# Settings of Seata's server

If you come from Seata's server, you can keep its configuration. \`fastify-seata start --config application.yml\` reads
Seata's files unchanged, and translates their settings into [our options](reference/configuration.md). Seata's
[environment variables](#variables) and [settings in Nacos](#settings-in-nacos) work too.

Which files you pass to \`--config\` depends on your setup:

- For Seata 1.5 and later, pass \`application.yml\`, \`application.properties\`, or the folder that contains them. Like
  Seata's server, fastify-seata also reads the files listed in \`spring.config.import\`, and the file of each active
  Spring profile.
- For earlier versions, pass \`registry.conf\`. If \`registry.conf\` does not refer to \`file.conf\`, pass \`file.conf\`
  too.
- If your settings are in Seata's \`config.txt\`, or in a configuration center other than Nacos, copy the settings into
  a properties file. Pass that file after your main file: \`--config application.yml,seataServer.properties\`.

Without \`--config\`, \`start\` reads these files where Seata's image has them: in the folders \`resources\`, \`conf\` and
\`config\` of \`/seata-server\`. A relative \`store.file.dir\`, such as \`sessionStore\`, is then in the volume \`/app/data\`,
unless you have mounted that folder in \`/seata-server\`.

At startup, the log lists the options that result from your settings, and explains each setting that has no effect. An
unknown setting causes a warning, and an invalid value prevents the startup. That includes an unknown word in
\`store.mode\`, \`registry.type\` or \`config.type\`, unless one of our options overrides the setting. A switch that is
neither true nor false causes a warning. Add \`--check\` to see all this without starting a server.

## What to check

- Seata's server listens on all addresses, but fastify-seata only on 127.0.0.1. Add \`--host 0.0.0.0\` if clients are on
  other machines, and set up [a login](guides/operate/access.md).
- \`store.mode\` [chooses the store](#settings-with-an-effect), unless you set the option [\`kv\`](reference/stores.md).
- Seata's settings for the console's login and for TLS have no effect. The log warns about these settings until you set
  up fastify-seata's own [logins](guides/operate/access.md) and [TLS](guides/operate/security.md#tls).

## When a server refuses to start

Two coordinators with separate stores would grant the same rows. So a server whose settings ask for shared state, or
could not be read, takes no clients from other machines unless it shares that state. Setting the option \`kv\` turns all
of these checks off.

| the server finds | what to do |
| --- | --- |
| a running server of Seata on its database, and no running peer | Stop it, or [name it in \`upstream\`](../guides/java/migration.md#the-short-way-from-db-mode) |
| branches in Seata's \`branch_table\` or \`store.file.dir\`, at the first start there | Let Seata's servers finish these transactions |
| redis mode, an unsupported database, an encrypted password or a Java key store | Set \`kv\` |
| raft mode with several servers | Set \`kv\` to a database, or run [nodes](../guides/operate/cluster.md) with \`--kv etcd:DIR\` |
| a file that it cannot read, or a configuration center other than [Nacos](#settings-in-nacos) | Provide those settings, or set \`kv\` |

A server whose folder has held transactions keeps using that folder, and raises the alert \`store-unshared\`. It refuses
to run beside other servers of the same database.

To notice an idle server of Seata on MySQL, a start locks \`global_table\` until a statement waits for it, for at most two
seconds. It can miss an idle server that is not in Nacos, for example one that logs in as another user.

Seata's servers may also start after ours. So a running server reads \`global_table\` up to four times a second. Once Seata
has begun a transaction, ours finishes its open transactions, but refuses new ones until Seata is stopped. Transactions
that were open at that moment can still get the same rows.

## Names and values

- As in Spring, \`max-commit-retry-timeout\`, \`maxCommitRetryTimeout\` and \`MAX_COMMIT_RETRY_TIMEOUT\` are the same
  setting. The prefix \`seata.\` is optional, and keys may be nested or joined with dots.
- A value can contain a placeholder, such as \`\${DB_HOST:localhost}\`.
- If a placeholder has neither a value nor a default, the process refuses to start. In the settings that select further
  files, it causes only a warning.
- An empty value clears a setting, even if a source of [lower precedence](#order) gives the setting a value.
- You can add fastify-seata's own options to a Seata configuration file, either at the top level or below the key
  \`seata\`. In a file that you import with \`spring.config.import\`, the options must be below \`seata\`.
- You can also use placeholders in the values of fastify-seata's own options. However, the process replaces placeholders
  only if at least one of your configuration files contains a setting of Seata's server.

## Order

If several sources have the same setting, the source that comes later in this list wins:

1. The \`registry.conf\` given in the variable \`SEATA_CONFIG_NAME\`, and any \`file.conf\` that a Spring configuration file
   refers to.
2. The files in \`--config\`, from first to last. For each file, the order is:
   1. the YAML documents in the file, each followed by the files that the document imports with \`spring.config.import\`;
   2. the file of each active profile, such as \`application-prod.yml\`;
   3. the \`file.conf\` or the settings in Nacos that the file refers to.
3. The files in \`SPRING_CONFIG_LOCATION\`, \`SPRING_CONFIG_ADDITIONAL_LOCATION\` and \`SPRING_CONFIG_IMPORT\`.
4. Seata's environment variables, then \`-D\` options in \`JAVA_OPTS\`, and then \`SPRING_APPLICATION_JSON\`.
5. fastify-seata's own options: first from files, then from environment variables, and then from flags.

These features of Spring Boot's configuration are supported:

- You can activate profiles with the keys \`active\`, \`include\`, \`group\` and \`default\` below \`spring.profiles\`.
- To apply a YAML document only when certain profiles are active, set \`on-profile\` to a profile's name, or to an
  expression such as \`prod & !eu\`. The older key \`spring.profiles\` also restricts a document to a profile. To apply a
  document only in Kubernetes, set \`on-cloud-platform: kubernetes\`.
- A configuration location, such as the value of \`spring.config.import\`, can be a file or a folder. As in Spring,
  \`config/*/\` reads every subfolder of \`config\`, and \`settings[.yaml]\` reads the file \`settings\` as YAML. You can use
  the prefixes \`file:\`, \`optional:\` and \`configtree:\`. The prefix \`classpath:\` stands for the folder of your first
  configuration file.

The process logs a warning if a configuration location does not exist, or has an unsupported prefix such as
\`configserver:\`.

## Variables

Each of these environment variables sets \`store.file.dir\`. The same forms work for other settings.

\`\`\`text
SEATA_STORE_FILE_DIR=/data
STORE_FILE_DIR=/data
store.file.dir=/data
JAVA_OPTS=-Dseata.store.file.dir=/data
SPRING_APPLICATION_JSON={"seata.store.file.dir":"/data"}
\`\`\`

\`SESSION_STORE_MODE\` sets \`store.session.mode\`, and \`LOCK_STORE_MODE\` sets \`store.lock.mode\`. \`SEATA_PORT\` sets our
option \`port\`.

Variables such as \`SERVER_PORT\` and \`SPRING_*\` could be meant for another program. So fastify-seata reads these
variables only if it can tell that you are using a Seata configuration. Either pass a Seata configuration file, or set a
variable that is specific to Seata's server, such as \`SEATA_STORE_FILE_DIR\`.

## Flags

\`start\` accepts these flags of \`seata-server.sh\`. Each means the same as its variable, and overrides it.

| flag | variable | effect |
| --- | --- | --- |
| \`-p\`, \`--port\` | \`SEATA_PORT\` | Sets the port for clients. A second server on one machine also needs its own \`--http-port\` |
| \`-h HOST\` | \`SEATA_IP\` | Sets the host that clients are told. Unlike in Seata, \`--host\` is another flag, which sets the address to listen on |
| \`-m\`, \`--storeMode\` | \`STORE_MODE\` | Sets \`store.mode\` |
| \`-n\`, \`--serverNode\` | \`SERVER_NODE\` | None, because ids are unique without it |

## Settings in Nacos

If you set \`config.type: nacos\`, the process reads its settings from one data ID (a configuration entry) in Nacos, by
default \`seata.properties\`. You can also store each setting under its own data ID, as Seata's script \`nacos-config.sh\`
does. The process reads Nacos only at startup, so restart the process after you change a setting.

Nacos may name a store that all servers share. So while Nacos is down or refuses the login, a server that would begin a
folder of its own for other machines waits, and logs the reason. It opens no port meanwhile. If the store is known
without Nacos, for example from the option \`kv\`, the server starts with a warning after at most 10 seconds.

If Nacos answers but has no settings, the server warns and uses the remaining ones, by default with a folder, as Seata's
server does. A common cause is \`namespace: public\` with Nacos 2, where the ID of that namespace is empty.

The process ignores the following settings in Nacos:

- Ports, registries and \`config.*\` settings. Seata's server does not read these from Nacos either.
- The folder of a local store (\`store.file.dir\`), and a cluster node's own address (in \`server.raft.serverAddr\`). If
  these came from Nacos, a process that started while Nacos was down could use the wrong folder or address. Set the
  folder with the \`kv\` option, and the address with the \`link\` option.
- Values for placeholders.

## Settings with an effect

${tableOf(
  ["Seata's setting", 'the option that it sets', 'notes'],
  used.map(({ keys, options, doc }) => [code(keys), code(options!.filter(isDocumented)), sentence(doc)])
)}

The following settings tell the process [where to read further settings](#order): ${code(sources)}.

## Settings without an effect

${tableOf(['setting', 'why'], byReason(others))}
`
}
