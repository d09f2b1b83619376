// Makes the tables of docs/reference/commands.md from the definitions of the commands, which --help shows too.
import type { Command } from '../../plugin/commands/common/command.ts'
import { COMMANDS, loadCommand } from '../../plugin/commands/program.ts'
import { tableOf } from './table.ts'

const CONTEXT = { args: [], env: {}, terminal: { print() {}, ask: null } }
const CONNECTION = 'Connection:'
const COMMON = 'Common options:'

const commands = new Map<string, Command>()
for (const [name] of Object.values(COMMANDS).flat()) commands.set(name, await loadCommand(name, CONTEXT))

const code = (text: string) => `\`${text}\``
/** Help has no Markdown, so it puts literal values in quotes. */
const marked = (text: string) => text.replace(/"([^"]+)"|--[a-z-]+|SEATA_\w+/g, (all, quoted) => code(quoted ?? all))
const optionsOf = (command: Command) => command.createHelp().visibleOptions(command)
const rowsOf = (options: Command['options']) =>
  options.map(({ flags, description }) => [code(flags), marked(description)])

const isServer = (command: Command) => optionsOf(command).some(({ helpGroupHeading }) => helpGroupHeading === COMMON)
const isConnection = ({ helpGroupHeading }: Command['options'][number]) => helpGroupHeading === CONNECTION

function commandTable(): string {
  const rows = Object.values(COMMANDS)
    .flat()
    .map(([name, summary]) => [code(name), marked(summary), code(commands.get(name)!.examples[0]!)])
  return tableOf(['command', 'use it to', 'example'], rows)
}

/** Commands that describe a flag alike share its row. */
function flagTable(): string {
  const uses = [...commands]
    .filter(([, command]) => !isServer(command))
    .flatMap(([name, command]) =>
      rowsOf(optionsOf(command).filter((one) => !isConnection(one))).map((row) => ({ name, row }))
    )
  const rows = [...Map.groupBy(uses, ({ row }) => row.join()).values()].map((alike) => [
    alike.map(({ name }) => name).join(', '),
    ...alike[0]!.row
  ])
  return tableOf(['commands', 'flag', 'meaning'], rows)
}

export const COMMAND_TABLES = {
  commands: commandTable,
  connection: () => tableOf(['option', 'meaning'], rowsOf(optionsOf(commands.get('status')!).filter(isConnection))),
  flags: flagTable
}
