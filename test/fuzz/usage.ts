// Loaded into a coordinator under test (`--import`): on SIGUSR2 it collects garbage and prints its memory and CPU time.
process.on('SIGUSR2', () => {
  const { gc } = globalThis as { gc?: () => void }
  gc?.()
  const { heapUsed, external } = process.memoryUsage()
  const { user, system } = process.cpuUsage()
  process.stdout.write(`in use: ${heapUsed + external} bytes after ${user + system} us\n`)
})
