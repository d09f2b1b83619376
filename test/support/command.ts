// Runs a command line in this process.

import type { Terminal } from '../../plugin/commands/common/terminal.ts'
import { runProgram } from '../../plugin/commands/program.ts'

/** Resolves with the lines that the command prints. Without `ask`, nobody is there to answer questions. */
export async function runCommand(
  words: readonly string[],
  env: NodeJS.ProcessEnv = {},
  ask: Terminal['ask'] = null
): Promise<string[]> {
  const lines: string[] = []
  await runProgram(words, env, { print: (text) => void lines.push(...text.split('\n')), ask })
  return lines
}
