// What a command in a container of our image knows about the server that runs there.
import { readFileSync, readlinkSync } from 'node:fs'
import type { Command } from '../../config/options/options.ts'
import { runsServer, withCommand } from './words.ts'

const ENTRYPOINT = '/app/entrypoint.sh'

export interface ContainerServer {
  readonly command: Command
  readonly args: readonly string[]
  /** As `NAME=value`. */
  readonly variables: readonly string[]
}

const ofFirstProcess = (list: string): string[] => readFileSync(`/proc/1/${list}`, 'utf8').split('\0').slice(0, -1)

/**
 * Reads the command line and the variables of the container's server. Returns null outside such a container, and in a
 * working folder other than the server's, where its relative paths would be wrong.
 */
export function serverOfContainer(): ContainerServer | null {
  try {
    // The script's path is preceded by the shell, or by the container engine's init program.
    const line = ofFirstProcess('cmdline')
    const words = line.slice(line.lastIndexOf(ENTRYPOINT) + 1)
    if (!line.includes(ENTRYPOINT) || !runsServer(words) || readlinkSync('/proc/1/cwd') !== process.cwd()) return null
    const [command, ...args] = withCommand(words)
    return { command: command as Command, args, variables: ofFirstProcess('environ') }
  } catch {
    // This is not Linux, or the server belongs to another user.
    return null
  }
}
