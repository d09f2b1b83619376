// Makes the flushes of other processes slower at will. It needs a C compiler.
import { execFileSync } from 'node:child_process'
import { chmodSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { makeDir } from '../servers.ts'

export interface Disk {
  /** Processes with these variables obey `delay`. */
  readonly env: NodeJS.ProcessEnv
  /** Adds this time to each flush from now on. */
  delay(ms: number): void
}

export function slowableDisk(): Disk {
  const folder = makeDir(tmpdir(), 'seata-flush')
  // PostgreSQL may run as another user.
  chmodSync(folder, 0o755)
  const [library, file] = [join(folder, 'slow-flush.so'), join(folder, 'delay')]
  execFileSync('cc', ['-O2', '-shared', '-fPIC', '-o', library, join(import.meta.dirname, 'slow-flush.c')])
  writeFileSync(file, Uint32Array.of(0))
  return {
    env: { LD_PRELOAD: library, FLUSH_DELAY_FILE: file },
    // The processes have mapped the file, so it must not be truncated.
    delay: (ms) => writeFileSync(file, Uint32Array.of(1000 * ms), { flag: 'r+' })
  }
}
