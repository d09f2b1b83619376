// Measures what this process may run out of: processor time, memory, open files, and the disks of stores in folders.
import { readdir, statfs } from 'node:fs/promises'
import { every, systemRuntime } from '../../tc-core/base/runtime.ts'
import { measureBusy } from '../../tc-core/telemetry/busy.ts'
import { memory } from '../../tc-core/telemetry/memory.ts'
import { folderOf } from '../config/options/values.ts'
import type { Disk } from '../problems/rules.ts'
import { openFiles } from '../system/open-files.ts'

const PERIOD_MS = 5_000

export class Resources {
  disks: readonly Disk[] = []
  /** Open files. `used` stays 0 on systems without /proc. */
  readonly files = { used: 0, limit: openFiles(), refused: 0 }
  readonly stop: () => void
  /** Stays 0 until the first periodic measurement, because the work of the start is not load. */
  #cpu = 0
  #isAsking = false

  /** @param urls returns the URLs of the stores */
  constructor(urls: () => readonly string[], runtime = systemRuntime) {
    const busy = measureBusy()
    this.stop = every(runtime, PERIOD_MS, () => {
      this.#cpu = busy()
      void this.#countFiles()
      // Only one query at a time, so that a hanging disk cannot take all threads of the pool.
      if (!this.#isAsking) void this.#askDisks(urls())
    })
  }

  /** The use of CPU and memory, in percent. */
  get load(): { cpu: number; memory: number } {
    return { cpu: this.#cpu, memory: Math.round(memory.saturation * 100) }
  }

  async #countFiles(): Promise<void> {
    const { files } = this
    try {
      files.used = (await readdir('/proc/self/fd')).length
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EMFILE') return
      files.used = files.limit
      files.refused++
    }
  }

  async #askDisks(urls: readonly string[]): Promise<void> {
    this.#isAsking = true
    const folders = new Set(urls.flatMap((url) => folderOf(url) ?? []))
    const answers = await Promise.allSettled([...folders].map(diskOf))
    // A folder that is missing is reported by its store.
    this.disks = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
    this.#isAsking = false
  }
}

async function diskOf(folder: string): Promise<Disk> {
  const { bsize, bavail, blocks } = await statfs(folder)
  return { folder, freeBytes: bsize * bavail, sizeBytes: bsize * blocks }
}
