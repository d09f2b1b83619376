// Loggers for tests: one that records its lines, and a silent one.
import type { Logger } from '../../tc-core/base/logger.ts'

export interface Logged {
  readonly level: string
  readonly text: string
  readonly fields?: Readonly<Record<string, any>>
}

export function recordingLog(lines: Logged[] = []): Logger & { lines: Logged[] } {
  const write = (level: string) => (fields: object, text: string) => void lines.push({ level, text, fields })
  return { lines, debug: write('debug'), info: write('info'), warn: write('warn'), error: write('error') }
}

const ignore = () => {}
export const silentLog: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }
