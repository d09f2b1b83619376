// Keeps the process warnings that a test provokes out of the output.
import type { TestContext } from './context.ts'

/** Returns the messages of all warnings from now until the test ends. */
export function captureWarnings(t: TestContext): string[] {
  const messages: string[] = []
  const { emitWarning } = process
  process.emitWarning = (warning) => void messages.push(String(warning))
  t.teardown(() => (process.emitWarning = emitWarning))
  return messages
}
