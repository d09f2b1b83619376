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
its files unchanged, and translates their settings into [our options](reference/configuration.md). Seata's
[environment variables](#variables) and [settings in Nacos](#settings-in-nacos) work too.

- For Seata 1.5 and later, name \`application.yml\`, \`application.properties\`, or their folder. Profiles and imports are
  followed.
- For earlier versions, name \`registry.conf\`, and also \`file.conf\` unless the first refers to it.
- If your settings are in \`config.txt\` or in a configuration center other than Nacos, save them as a properties file,
  and name both files: \`--config application.yml,seataServer.properties\`.

At startup, the log lists the options that result from your settings, and says why the other settings have no effect. An
unknown setting causes a warning, and an invalid value prevents the startup.

## What to check

- Seata's server listens on all addresses, but fastify-seata only on 127.0.0.1. Add \`--host 0.0.0.0\` if clients are on
  other machines.
- Servers in db mode become [peers on the same database](guides/java/migration.md#servers-in-db-mode). To use another
  store, set the option [\`kv\`](reference/stores.md), which overrides \`store.mode\`.
- Replace servers in raft mode with [peers](guides/operate/peers.md) or [a cluster](guides/operate/cluster.md).
- Seata's settings for the console's login and for TLS have no effect. The log warns about them until you set up our
  [logins](guides/operate/access.md) and [TLS](guides/operate/security.md#tls).

## Names and values

- As in Spring, \`max-commit-retry-timeout\`, \`maxCommitRetryTimeout\` and \`MAX_COMMIT_RETRY_TIMEOUT\` name the same
  setting. The prefix \`seata.\` is optional, and keys may be nested or joined with dots.
- A placeholder \`\${NAME:default}\` is replaced by the environment variable or setting \`NAME\`, or else by the default. If
  it has no value, the process refuses to start. In the name of a profile or an import, it only causes a warning.
- An empty value unsets a setting that a source of lower precedence has set.
- You can add our own options to the same file, at the top level or below the key \`seata\`. In an imported file, they
  must be below \`seata\`. They may use placeholders too, provided that one of the files has settings of Seata's server.

## Order

If several sources have the same setting, the later one in this list wins:

1. The \`registry.conf\` that the variable \`SEATA_CONFIG_NAME\` names, and a \`file.conf\` that a Spring file refers to.
2. The files in \`--config\`, from first to last. For each file, the order is:
   1. its YAML documents, each followed by the files that it imports with \`spring.config.import\`;
   2. the file of each active profile, such as \`application-prod.yml\`;
   3. the \`file.conf\` or the settings in Nacos that it refers to.
3. The files in \`SPRING_CONFIG_LOCATION\`, \`SPRING_CONFIG_ADDITIONAL_LOCATION\` and \`SPRING_CONFIG_IMPORT\`.
4. Seata's environment variables, then \`-D\` options in \`JAVA_OPTS\`, and then \`SPRING_APPLICATION_JSON\`.
5. Our own options: first those in files, then variables, and then flags.

These features of Spring Boot's configuration are supported:

- You can choose profiles with \`spring.profiles.active\`, \`include\`, \`group\` and \`default\`, also through placeholders.
  The active profiles apply to all files.
- You can make a YAML document conditional with \`on-profile\`, including expressions such as \`prod & !eu\`, with
  \`on-cloud-platform: kubernetes\`, or with the older \`spring.profiles\`.
- A location can be a file or a folder, and can use \`*/\`, \`optional:\`, \`file:\`, \`configtree:\` and \`[.yaml]\`.
  \`classpath:\` stands for the folder of the first file.

The log warns about a location that does not exist or is not supported, such as \`configserver:\`. It also warns if an
\`application.properties\` or \`config/application.yml\` lies beside your file but is not read.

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

Variables such as \`SERVER_PORT\` and \`SPRING_*\` could be meant for another program. So the process reads them only if you
also give it a file or another variable of Seata's server.

## Settings in Nacos

With \`config.type: nacos\`, the process reads its settings from a data ID in Nacos, by default \`seata.properties\`. It
also finds settings that have a data ID each, as Seata's script \`nacos-config.sh\` stores them. It reads them only at
startup, so restart it after a change.

If Nacos does not answer within 10 s, refuses the login or has no settings, the process logs a warning and starts
without them. There is one exception. Without the settings, a new server cannot know whether it should share a store
with others. So if Nacos fails, and the server has neither the option \`kv\` nor an existing local store, it refuses to
start with a registry or on an address that other machines can reach.

Like Seata's server, the process takes no ports, registries or \`config.*\` settings from Nacos. Nor does it take the
store's folder, a node's address or the values of placeholders, because these must not change when Nacos is down. Use
the options \`kv\` and \`link\` for the first two.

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
