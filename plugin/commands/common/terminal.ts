// The terminal of the commands: tables, questions, and the escaping of control characters in foreign texts.

import { createInterface } from 'node:readline/promises'
import { isatty } from 'node:tty'
import { safeText } from '../../../tc-core/base/one-line.ts'
import { invalid } from '../../system/invalid.ts'

export interface Terminal {
  /** Escapes control characters, because answers of a coordinator may contain names from clients. */
  print(line: string): void
  /** Asks the user a question. The field is null if the command does not run in an interactive terminal. */
  readonly ask: ((question: string) => Promise<string>) | null
  /** Sets the exit code of a command that has run to its end, but has found a problem. */
  fail?(code: number): void
}

/** Questions go to stderr, because stdout may be a file. */
export function processTerminal(): Terminal {
  const ask = async (question: string) => {
    const reader = createInterface({ input: process.stdin, output: process.stderr })
    // Ctrl-D and Ctrl-C are answers too: no.
    const closed = new Promise<string>((resolve) => reader.once('close', () => resolve('')))
    const answer = await Promise.race([reader.question(question), closed])
    reader.close()
    return answer.trim()
  }
  // `isatty` does not open stdin, which servers never read.
  return {
    print: (line) => void process.stdout.write(`${safeText(line)}\n`),
    ask: isatty(0) && isatty(2) ? ask : null,
    fail: (code) => void (process.exitCode = code)
  }
}

const LONG = 60

/**
 * Escapes control and format characters. Names may contain anything, including terminal commands and marks that reverse
 * the text.
 */
export function plain(text: string): string {
  return text.replace(/[\p{Cc}\p{Cf}\u2028\u2029]/gu, (character) => {
    const escaped = JSON.stringify(character).slice(1, -1)
    return escaped === character ? `\\u${character.codePointAt(0)!.toString(16).padStart(4, '0')}` : escaped
  })
}

export function short(text: string, max = LONG): string {
  const characters = [...plain(text)]
  return characters.length <= max ? characters.join('') : `${characters.slice(0, max - 1).join('')}…`
}

/** Chinese, Japanese and Korean characters and emoji take two columns. */
const WIDE =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6]|\p{Emoji_Presentation}/gu

function widthOf(text: string): number {
  return [...text].length + (text.match(WIDE)?.length ?? 0)
}

/** Formats a table whose columns are as wide as their longest texts. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const all = [head, ...rows]
  // `Math.max(...)` would fail here, because it takes only about 100,000 numbers.
  const widths = head.map((_, i) => all.reduce((width, row) => Math.max(width, widthOf(row[i]!)), 0))
  return all.map((row) =>
    row
      .map((text, i) => text + ' '.repeat(widths[i]! - widthOf(text)))
      .join('  ')
      .trimEnd()
  )
}

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1_000]
] as const

/** Formats a duration in its largest whole unit, as in `3h` or `25s`. */
export function duration(ms: number): string {
  const [unit, size] = UNITS.find(([, size]) => ms >= size) ?? UNITS[3]
  return `${Math.max(0, Math.floor(ms / size))}${unit}`
}

/** Rejects unless the person agrees, or has done so with --yes. */
export async function agree({ ask }: Terminal, yes: unknown): Promise<void> {
  if (yes) return
  if (!ask) throw invalid('add --yes to do this without a question')
  if (!/^y(es)?$/i.test(await ask('Do this? [y/N] '))) throw new Error('nothing was done')
}
