// Interprets the first words of a command line. This module imports nothing, because the executable needs it before all
// else.

export const isHelpFlag = (word: string): boolean => /^(-h|--help(=.*)?)$/.test(word)

/** Seata's server takes a host after `-h`. */
export const isHostFlag = (words: readonly string[], at: number): boolean =>
  words[at] === '-h' && /^(?!-)/.test(words[at + 1] ?? '-')

/** Puts `start` before flags that have no command, because arguments after the name of an image replace its command. */
export function withCommand(words: readonly string[]): readonly string[] {
  const [first = ''] = words
  const isOfProgram = first === '--version' || (isHelpFlag(first) && !isHostFlag(words, 0))
  return first.startsWith('-') && !isOfProgram ? ['start', ...words] : words
}

export function runsServer(words: readonly string[]): boolean {
  return ['start', 'node', 'gateway'].includes(withCommand(words)[0] ?? '') && !words.includes('--check')
}
