// Simulates one power cut: replays a recording up to some moment, cuts the power of the disk, and opens the store on what is left.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openStorage } from '../../../../tc-core/storage/open.ts'
import { random } from '../../core/random.ts'
import { Disk } from './disk.ts'
import { Acknowledged } from './records.ts'
import { play, type Step } from './trace.ts'

/** Describes what is missing or wrong after the power cut that `seed` selects. */
export async function cutPower(scheme: string, steps: readonly Step[], seed: number): Promise<string[]> {
  const r = random(seed)
  const disk = new Disk(r)
  const acknowledged = new Acknowledged()
  for (const step of steps.slice(0, 1 + r.below(steps.length))) {
    if (step.kind === 'say') acknowledged.read(step.line)
    else play(step, disk)
  }
  const folder = mkdtempSync(join(tmpdir(), 'seata-cut-'))
  try {
    for (const [path, bytes] of disk.cut()) {
      if (bytes) writeFileSync(folder + path, bytes)
      else mkdirSync(folder + path)
    }
    const storage = await openStorage(`${scheme}:${join(folder, 'above', 'store')}`)
    try {
      return await acknowledged.faults(storage.lane('0'))
    } finally {
      await storage.close()
    }
  } catch (error) {
    return [`the store does not open: ${(error as Error).message}`]
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
