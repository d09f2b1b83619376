// Runs a command line in this process.

import type { Terminal } from '../../plugin/commands/common/terminal.ts'
import { runProgram } from '../../plugin/commands/program.ts'

/** Resolves with the lines that the command prints, and `exit N` if it sets an exit code. Without `ask`, nobody is there to answer questions. */
export async function runCommand(
  words: readonly string[],
  env: NodeJS.ProcessEnv = {},
  ask: Terminal['ask'] = null
): Promise<string[]> {
  const lines: string[] = []
  const print = (text: string) => void lines.push(...text.split('\n'))
  await runProgram(words, env, { print, ask, fail: (code) => print(`exit ${code}`) })
  return lines
}
