// Ends a demo when `npm run` is killed. npm signals only its shell, and `exec`, which would avoid that, is not portable.
const LOOK_MS = 250

export function endWithNpm(end: () => void): void {
  if (!process.env.npm_lifecycle_event?.startsWith('demo')) return
  const parent = process.ppid
  const timer = setInterval(() => {
    if (process.ppid === parent) return
    clearInterval(timer)
    end()
  }, LOOK_MS).unref()
}
