// Commander with the rules of our commands: errors are SEATA_OPTION_INVALID and quote no secret, and a flag is never taken for a value.
import { Command as Commander, type ErrorOptions, type ParseOptionsResult } from 'commander'
import { invalid } from '../../system/invalid.ts'
import type { Terminal } from './terminal.ts'

export interface Context {
  /** What follows the name of the command. */
  readonly args: readonly string[]
  readonly env: NodeJS.ProcessEnv
  readonly terminal: Terminal
}

export class Command extends Commander {
  override createCommand(name?: string): Command {
    return new Command(name)
  }

  /** For a command that checks its arguments itself. */
  uncheckedAction(run: () => void | Promise<void>): this {
    return this.allowUnknownOption().allowExcessArguments().action(run)
  }

  /** Commander takes whatever follows a flag for its value. With an empty variable, `--reason $WHY --dry-run` would then be no dry run. */
  override parseOptions(args: string[]): ParseOptionsResult {
    const flags = args.includes('--') ? args.slice(0, args.indexOf('--')) : args
    for (const [i, flag] of flags.entries()) {
      const needsValue = this.options.some(({ long, required }) => required && long === flag)
      if (needsValue && /^-./s.test(args[i + 1] ?? ''))
        throw invalid(`${flag} needs a value: write one that begins with a dash as ${flag}=VALUE`)
      // It would also take a negative number for an argument.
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

  /** Names an argument in an error, unless it may be the rest of a secret with a space. */
  quote(argument: string, instead = 'an argument'): string {
    const { token, clusterKey } = this.opts()
    return token === undefined && clusterKey === undefined ? argument : instead
  }

  /** The description, and the options of this command and of its subcommands. */
  override helpInformation(): string {
    const options = [this, ...this.commands].flatMap(({ options }) => options)
    const lines = options.map(({ flags, description }) => `  ${flags.replace(/[<>]/g, '').padEnd(20)} ${description}`)
    return [this.description(), ...(lines.length > 0 ? ['', ...new Set(lines)] : [])].join('\n')
  }
}
