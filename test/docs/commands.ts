// Makes the reference of all commands from their definitions, which --help shows too.
import type { Command } from '../../plugin/commands/common/command.ts'
import { COMMANDS, loadCommand } from '../../plugin/commands/program.ts'
import { tableOf } from './table.ts'

const CONTEXT = { args: [], env: {}, terminal: { print() {}, ask: null } }
const CONNECTION = 'Connection:'
const COMMON = 'Common options:'
/** Its help lists the settings, which have their table in the guide. */
const CLUSTER =
  'Shows the nodes, fragments and settings of a cluster. Run `cluster events` to see who has changed the cluster, and why. Run `cluster set` to change a [setting](../guides/operate/cluster.md#settings) or a [limit](../guides/operate/hot-rows.md#set-a-limit) while the cluster runs.'

const commands = new Map<string, Command>()
for (const [name] of Object.values(COMMANDS).flat()) commands.set(name, await loadCommand(name, CONTEXT))

const code = (text: string) => `\`${text}\``
/** Help has no Markdown, so it puts literal values in quotes. */
const marked = (text: string) =>
  text.replace(/"([^"]+)"|--[a-z-]+|SEATA_\w+|(?<=^- )[\w.]+/gm, (all, quoted) => code(quoted ?? all))
const optionsOf = (command: Command) => command.createHelp().visibleOptions(command)
const rowsOf = (options: Command['options']) =>
  options.map(({ flags, description }) => [code(flags), marked(description)])

/** Flags that so many commands describe alike are explained once. */
const MIN_SHARING = 4
const isServer = (command: Command) => optionsOf(command).some(({ helpGroupHeading }) => helpGroupHeading === COMMON)
const ownRowsOf = (command: Command) =>
  isServer(command) ? [] : rowsOf(optionsOf(command).filter(({ helpGroupHeading }) => helpGroupHeading !== CONNECTION))
const allRows = [...commands.values()].flatMap(ownRowsOf)
const isShared = (row: string[]) => allRows.filter((other) => other.join() === row.join()).length >= MIN_SHARING
const sharedRows = [...new Map(allRows.filter(isShared).map((row) => [row.join(), row])).values()]

const CONFIGURATION = '[Configuration](./configuration.md) describes every option.'
const GUIDES: Readonly<Record<string, string>> = {
  tx: 'See [actions](../guides/operate/on-call.md#actions), also for changing several transactions at once.',
  move: 'Follow [the migration guide](../guides/java/migration.md#4-move-the-groups).',
  rescue: 'Follow [the steps for a lost majority](./managed-etcd.md).'
}

function sectionOf(command: Command): string {
  const own = ownRowsOf(command)
  const shared = own.filter(isShared).map(([flags]) => `[${flags}](#shared-options)`)
  if (optionsOf(command).some(({ helpGroupHeading }) => helpGroupHeading === CONNECTION))
    shared.push('the [connection options](#connection-options)')
  // The usage and the example already show a name or a URL.
  const named = command.registeredArguments.filter(({ description }) => !/^$|^the (name|URL) of/.test(description))
  const rows = [
    ...named.map((one) => [code(one.name()), marked(one.description)]),
    ...own.filter((row) => !isShared(row))
  ]
  const subcommands = command.commands.map((one) => [code(`${one.name()} ${one.usage()}`), marked(one.description())])
  // The further paragraphs of these helps only repeat the manual, or lead to it.
  const page = isServer(command) ? CONFIGURATION : GUIDES[command.name()]
  const description = page ? command.description().split('\n')[0]! : command.description()
  return [
    `### ${command.name()}`,
    code(command.createHelp().commandUsage(command)),
    command.name() === 'cluster' ? CLUSTER : marked(description),
    ['```text', ...command.examples, '```'].join('\n'),
    subcommands.length > 0 && tableOf(['command', 'what it does'], subcommands),
    rows.length > 0 && tableOf(['argument or option', 'meaning'], rows),
    page,
    shared.length > 0 && `It also takes ${new Intl.ListFormat('en-GB').format(shared)}.`
  ]
    .filter(Boolean)
    .join('\n\n')
}

export function commandsPage(): string {
  const groups = Object.entries(COMMANDS)
  const index = groups.map(
    ([heading, entries]) => `- ${heading}: ${entries.map(([name]) => `[${name}](#${name})`).join(', ')}`
  )
  const sections = groups.flatMap(([heading, entries]) => [
    `## ${heading}`,
    ...entries.map(([name]) => sectionOf(commands.get(name)!))
  ])
  const connection = optionsOf(commands.get('status')!).filter(
    ({ helpGroupHeading }) => helpGroupHeading === CONNECTION
  )
  return `# Commands

The package installs one program, \`fastify-seata\`. This page describes each of its commands, with an example. Add
\`--help\` to a command to read its description in your terminal.

${index.join('\n')}

The [glossary](./glossary.md) explains the terms.

A command exits with 0 if it succeeds, with 1 if it fails, and with 2 if its arguments or options are wrong.
Flags without a command go to \`start\`, unless they ask for the help or the version.

Wherever a command takes the URL of a database, you can also give a JDBC URL, such as
\`'jdbc:mysql://db:3306/seata?user=seata&password=secret'\`. Put the URL in quotes, because the shell interprets \`&\`.

## Connection options

Commands such as \`status\` and \`tx\` send HTTP requests to a running coordinator. The following options give the
coordinator's address and your credentials. Instead of a flag, you can set the environment variable shown in parentheses.
Use the variables for secrets, because other users of the machine can see command-line flags.

${tableOf(['option', 'meaning'], rowsOf(connection))}

## Shared options

${tableOf(['option', 'meaning'], sharedRows)}

${sections.join('\n\n')}
`
}
