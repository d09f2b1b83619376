// Prints the progress of a backup or a restore.

/** Time between two lines (ms). */
const REPORT_MS = 2_000

/** Returns a function that can be called at any rate, and prints at most one line every REPORT_MS. */
export function reporter(print: (line: string) => void): (line: () => string) => void {
  let reportedAt = performance.now()
  return (line) => {
    if (performance.now() - reportedAt < REPORT_MS) return
    reportedAt = performance.now()
    print(line())
  }
}

export function sizeText(bytes: number): string {
  return bytes < 1024 ** 2 ? `${Math.ceil(bytes / 1024)} KiB` : `${(bytes / 1024 ** 2).toFixed(1)} MiB`
}
