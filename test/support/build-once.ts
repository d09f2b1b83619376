// Folders that take seconds to make, such as a built package or the checkout of a release.
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** The CI scripts set this folder for all test files, because their sources cannot change during a run. */
let parent = process.env.SHARED_BUILDS

function folderOfProcess(): string {
  const folder = mkdtempSync(join(tmpdir(), 'seata-builds-'))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  return folder
}

/** Returns a folder that `fill` has filled, now or earlier. Other tests use it too, so do not change it. */
export function buildOnce(name: string, fill: (folder: string) => void): string {
  parent ??= folderOfProcess()
  const folder = join(parent, name)
  if (existsSync(folder)) return folder
  mkdirSync(parent, { recursive: true })
  const unfinished = mkdtempSync(`${folder}-`)
  fill(unfinished)
  try {
    renameSync(unfinished, folder)
  } catch (error) {
    // Another process may have been faster.
    if (!existsSync(folder)) throw error
  }
  return folder
}
