// Commander with the rules of our commands: errors are SEATA_OPTION_INVALID and quote no secret, and a flag is never
// taken for a value.
import { Command as Commander, type ErrorOptions, Help, type Option, type ParseOptionsResult } from 'commander'
import { invalid } from '../../system/invalid.ts'
import type { Terminal } from './terminal.ts'

export interface Context {
  /** The arguments after the name of the command. */
  readonly args: readonly string[]
  readonly env: NodeJS.ProcessEnv
  readonly terminal: Terminal
}

const MAX_HELP_WIDTH = 110

class CommandHelp extends Help {
  override minWidthToWrap = 30

  override commandUsage(command: Command): string {
    return `fastify-seata ${super.commandUsage(command)}`.trim()
  }

  /** A command with subcommands gives an overview of their options, each once. */
  override visibleOptions(command: Command): Option[] {
    const options = [command, ...command.commands].flatMap(({ options }) => options)
    return [...Map.groupBy(options, ({ flags }) => flags).values()].map(([first]) => first!)
  }

  /** Omits the defaults and choices that Commander would append, because our descriptions already name them. */
  override optionDescription({ description }: Option): string {
    return description
  }

  override commandDescription(command: Command): string {
    const examples = command.examples.map((line) => `\n  ${line}`).join('')
    return command.description() + (examples && `\n\nFor example:${examples}`)
  }

  /** Commander would leave a whole text unwrapped because of one indented example. */
  override preformatted(): boolean {
    return false
  }
}

export class Command extends Commander {
  readonly examples: string[] = []
  #isUnchecked = false

  override createCommand(name?: string): Command {
    return new Command(name)
  }

  /** Sets the action of a command that checks its arguments itself. */
  uncheckedAction(run: () => void | Promise<void>): this {
    this.#isUnchecked = true
    return this.allowUnknownOption().allowExcessArguments().action(run)
  }

  /**
   * Commander takes whatever follows a flag for its value. With an empty variable, `--reason $WHY --dry-run` would then
   * be no dry run.
   */
  override parseOptions(args: string[]): ParseOptionsResult {
    if (this.#isUnchecked && this.commands.length === 0) return { operands: [], unknown: args }
    const flags = args.includes('--') ? args.slice(0, args.indexOf('--')) : args
    for (const [i, flag] of flags.entries()) {
      const needsValue = this.options.some(({ long, required }) => required && long === flag)
      if (needsValue && /^-./s.test(args[i + 1] ?? ''))
        throw invalid(`${flag} needs a value: write one that begins with a dash as ${flag}=VALUE`)
      // Commander would also take a negative number for an argument.
      if (this.options.length > 0 && /^-[\d.]/.test(flag)) this.error(`unknown option '${flag}'`)
    }
    return super.parseOptions(args)
  }

  override error(message: string, { code }: ErrorOptions = {}): never {
    if (code === 'commander.missingArgument') throw invalid(`${this.registeredArguments[0]!.description} is needed`)
    if (code === 'commander.excessArguments')
      throw invalid(`${this.quote(this.args.at(-1)!, 'there')} is one argument too many`)
    // The value of an unknown flag may be a secret.
    throw invalid(
      message
        .replace(/^error: /, '')
        .replace(/'(--[^=]*=|-[^-]).+'/s, "'$1…'")
        .replace('\n', ' ')
    )
  }

  /**
   * Returns an argument for an error message, or `instead` if the argument may be the rest of a secret with a space.
   */
  quote(argument: string, instead = 'an argument'): string {
    const { token, clusterKey } = this.opts()
    return token === undefined && clusterKey === undefined ? argument : instead
  }

  example(...lines: string[]): this {
    this.examples.push(...lines.map((line) => `fastify-seata ${line}`))
    return this
  }

  override createHelp(): Help {
    const helpWidth = Math.min(process.stdout.columns || MAX_HELP_WIDTH, MAX_HELP_WIDTH)
    return Object.assign(new CommandHelp(), { helpWidth })
  }
}
