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

\`fastify-seata start --config application.yml\` reads the files of Seata's own server as they are. Its [variables](#variables) and [settings in Nacos](#settings-in-nacos) work too.

| source | notes |
| --- | --- |
| \`application.yml\`, \`application.properties\`, or their folder | of Seata 1.5 and later, with profiles and imports |
| \`registry.conf\`, \`file.conf\` | \`registry.conf\` is enough if it names \`file.conf\` |
| another configuration center, \`config.txt\` | save its text as a file, and name both files: \`--config application.yml,seataServer.properties\` |

The log says at the start which options follow from the settings, and has one line for each reason why others have no effect. Unknown settings get a warning. An impossible value stops the start.

**What to check**

- Seata's server listens on all addresses, fastify-seata on 127.0.0.1. Add \`--host 0.0.0.0\` if clients are on other machines.
- Servers in db mode become [peers on the same database](guides/java/migration.md#servers-in-db-mode). The option [\`kv\`](reference/stores.md) overrides \`store.mode\`.
- Servers that form a Raft group become [peers](guides/operate/peers.md) or [a cluster](guides/operate/cluster.md).
- The console's login and TLS are not taken over. Each gets a warning until you set up [access](guides/operate/access.md) and [encryption](guides/operate/security.md#tls).

**Names and values**

- Names match as in Spring: \`max-commit-retry-timeout\`, \`maxCommitRetryTimeout\` and \`MAX_COMMIT_RETRY_TIMEOUT\` are the same, with or without
  \`seata.\` before them, nested or in one line.
- \`\${NAME:default}\` is replaced by the variable \`NAME\`, by another setting, or by the default. A placeholder without a value stops the start, but in a profile or an import it is only a warning.
- An empty value takes back what a lower source has set.
- [Our own options](reference/configuration.md) may be in the same file, at the top level or below \`seata\`. In an imported file they count only below \`seata\`.
  Placeholders are replaced in them too, if one of the files has settings of Seata's server.

## Order

If a setting is in several sources, the last one in this list counts:

1. the \`registry.conf\` of \`SEATA_CONFIG_NAME\`, and a \`file.conf\` that a file of Spring names
2. each file of \`--config\` in turn, with what belongs to it:
   1. its documents, each followed by what it imports with \`spring.config.import\`
   2. the file of each active profile: \`application-prod.yml\`
   3. the \`file.conf\` or the settings in Nacos that it names
3. the files of \`SPRING_CONFIG_LOCATION\`, \`SPRING_CONFIG_ADDITIONAL_LOCATION\` and \`SPRING_CONFIG_IMPORT\`
4. variables, then \`-D\` options in \`JAVA_OPTS\`, then \`SPRING_APPLICATION_JSON\`
5. our own options: in files, then as variables, then as flags

| of Spring Boot | supported |
| --- | --- |
| profiles | \`spring.profiles.active\`, \`include\`, \`group\` and \`default\`, also with placeholders. They apply to all files |
| documents | \`on-profile\` with expressions such as \`prod & !eu\`, \`on-cloud-platform: kubernetes\`, and the older \`spring.profiles\` |
| locations | files, folders, \`*/\`, \`optional:\`, \`file:\`, \`configtree:\`, \`[.yaml]\`, and \`classpath:\`, which is the folder of the first file |

A location that does not exist, and one of another kind such as \`configserver:\`, gets a warning. So does an \`application.properties\` or
\`config/application.yml\` that lies beside a named file and is not read.

## Variables

These all set \`store.file.dir\`:

\`\`\`text
SEATA_STORE_FILE_DIR=/data
STORE_FILE_DIR=/data
store.file.dir=/data
JAVA_OPTS=-Dseata.store.file.dir=/data
SPRING_APPLICATION_JSON={"seata.store.file.dir":"/data"}
\`\`\`

- \`SESSION_STORE_MODE\` and \`LOCK_STORE_MODE\` are \`store.session.mode\` and \`store.lock.mode\`. \`SEATA_PORT\` is our own option \`port\`.
- Names that other programs use too, such as \`SERVER_PORT\` and \`SPRING_*\`, count only beside a file or another variable of Seata's server.

## Settings in Nacos

With \`config.type: nacos\`, the text of the data ID, by default \`seata.properties\`, is read once at the start: restart after a change. A setting that is not in it may have a data ID of its
own, as Seata's script \`nacos-config.sh\` stores them.

- If Nacos fails, refuses the login or has no settings, the process starts without them and logs a warning. It waits for 10 s at most.
- While Nacos fails, the process cannot know whether it must share a store. So unless it has the option \`kv\` or a store in its folder, it refuses to start with a registry or for other machines.
- Ports, registries and \`config.*\` are not taken from Nacos, as with Seata's server.
- Nor are the folder of the store, the address of a node and the values of placeholders, so that a failure of Nacos cannot change them. Set the options \`kv\` and \`link\`.

## Settings with an effect

${tableOf(
  ['setting', 'option', 'notes'],
  used.map(({ keys, options, doc }) => [code(keys), code(options!.filter(isDocumented)), sentence(doc)])
)}

These say [where further settings are](#order): ${code(sources)}.

## Settings without an effect

${tableOf(['setting', 'why'], byReason(others))}
`
}
