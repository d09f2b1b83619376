#!/usr/bin/env node
// The executable. V8 caches compiled code between starts, so a restarted process is up in half the time and takes less
// CPU from other processes. Modules that are imported before the cache is enabled are not cached, so the commands are
// imported after it.
import { mkdirSync, statSync } from 'node:fs'
import module from 'node:module'
import { constants, homedir } from 'node:os'
import { join } from 'node:path'
import { runsServer } from './commands/common/words.ts'

// The first process of a container ignores signals without a handler, so these handlers are installed before all slow
// work. A server replaces them as soon as it has something to close, and other commands may add their own.
const isServer = runsServer(process.argv.slice(2))
if (isServer || process.pid === 1)
  for (const signal of ['SIGTERM', 'SIGINT'] as const)
    process.on(signal, () => {
      if (isServer) process.exit(0)
      if (process.listenerCount(signal) === 1) process.exit(128 + constants.signals[signal])
    })

try {
  await import('../tc-core/base/refuse-old-node.ts')
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`)
  process.exit(1)
}

const OTHERS_WRITE = 0o022
/** How long a command that has failed waits for its message to be written (ms). */
const ERROR_WRITE_MS = 1_000

/**
 * Returns the cache folder, and creates it if needed. Returns null if other users could write to it, as under `sudo
 * -E`, because this process would then run their code.
 */
function cacheFolder(): string | null {
  const folder = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fastify-seata')
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const { uid, mode } = statSync(folder)
  const own = process.getuid === undefined || (uid === process.getuid() && (mode & OTHERS_WRITE) === 0)
  return own ? folder : null
}

try {
  const folder = cacheFolder()
  if (folder !== null) module.enableCompileCache(folder)
} catch {
  // There is no home folder, or it is not writable: nothing is cached.
}
const { tuneHeap } = await import('./system/heap.ts')
tuneHeap()
const { runProgram } = await import('./commands/program.ts')
const { processTerminal } = await import('./commands/common/terminal.ts')
const { safeText } = await import('../tc-core/base/one-line.ts')

// The program that reads our output may exit before this process. That must cost only the lines, and not crash us.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
runProgram(process.argv.slice(2), process.env, processTerminal()).catch((error: unknown) => {
  const { message, code, exitCode = 1 } = (error ?? {}) as Partial<NodeJS.ErrnoException & { exitCode: number }>
  const exit = () => process.exit(code === 'SEATA_OPTION_INVALID' ? 2 : exitCode)
  // Under pm2's cluster mode, `write` is asynchronous and needs the encoding. The timer is for a reader that has
  // stalled.
  process.stderr.write(safeText(`fastify-seata: ${message || error}\n`), 'utf8', exit)
  setTimeout(exit, ERROR_WRITE_MS)
})
