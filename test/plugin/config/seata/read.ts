// Reads the options of a command from a file with a given text, for tests.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Arguments, readArguments } from '../../../../plugin/commands/common/arguments.ts'
import type { Command } from '../../../../plugin/config/options/options.ts'
import type { TestContext } from '../../../support/context.ts'
import { temporaryDirectory } from '../../../support/directory.ts'

export const SAMPLES = join(import.meta.dirname, 'samples')

/** Choose another format than properties in `readText`. */
export const AS_YAML = { name: 'settings.yml' }
export const AS_HOCON = { name: 'settings.conf' }

export interface Read {
  readonly config: Readonly<Record<string, unknown>>
  /** The lines that the log gets, without `info` or `warn`. */
  readonly infos: readonly string[]
  readonly warnings: readonly string[]
  readonly result: Arguments
}

export function readSample(name: string, command: Command = 'start', env: NodeJS.ProcessEnv = {}): Read {
  return read(['--config', join(SAMPLES, name)], command, env)
}

/** @param name of the file, whose extension decides the format */
export function readText(
  t: TestContext,
  content: string | Buffer,
  { command = 'start', name = 'settings.properties', args = [], env = {} }: Partial<Given> = {}
): Read {
  const file = join(temporaryDirectory(t), name)
  writeFileSync(file, content)
  return read(['--config', file, ...args], command, env)
}

interface Given {
  readonly command: Command
  readonly name: string
  readonly args: readonly string[]
  readonly env: NodeJS.ProcessEnv
}

export function read(args: readonly string[], command: Command, env: NodeJS.ProcessEnv): Read {
  return summaryOf(readArguments(command, args, command === 'gateway' ? { SEATA_NODES: 'n:1', ...env } : env))
}

export function summaryOf(result: Arguments): Read {
  const at = (level: string) => result.notes.filter((note) => note.level === level).map(({ text }) => text)
  return { config: { ...result.config }, infos: at('info'), warnings: at('warn'), result }
}
