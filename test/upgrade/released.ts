// Released versions, checked out of this repository's own history so that they can run beside the working tree.

import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runs } from '../support/runs.ts'

const root = join(import.meta.dirname, '../..')

/** Every commit that users run: what it stored has to open, and its processes have to work beside ours. */
export const RELEASED = [
  'b8c4942',
  '73d68de',
  '355affa',
  '7acf17e',
  '0b6f014',
  '643f1b9',
  '6fe744f',
  '1959ea5',
  'e925023'
] as const
/** The releases that the tests run: the last one, and all of them with LONG_TESTS=1. */
export const TESTED = RELEASED.slice(-runs(1, RELEASED.length))
/** Those of them that have peers and SQL stores. */
export const WITH_PEERS = TESTED.filter((commit) => RELEASED.indexOf(commit) >= RELEASED.indexOf('7acf17e'))

const FLAT = {
  options: ['plugin/options.ts', 'plugin/arguments.ts', 'plugin/config.ts'],
  core: ['tc-core/core/effects.ts', 'tc-core/core/state.ts', 'tc-core/core/snapshot.ts']
}
const LAYERED = {
  options: ['plugin/config/options/options.ts', 'plugin/commands/common/arguments.ts', 'plugin/config/config.ts'],
  core: ['test/support/state.ts', 'tc-core/core/state/state.ts', 'tc-core/core/snapshot/snapshot.ts']
}
/** Where each release has the private modules that tests compare with ours. */
const MODULES = {
  b8c4942: FLAT,
  '73d68de': FLAT,
  '355affa': LAYERED,
  '7acf17e': LAYERED,
  '0b6f014': LAYERED,
  '643f1b9': LAYERED,
  '6fe744f': LAYERED,
  '1959ea5': LAYERED,
  e925023: LAYERED
}

/** All exports of one part of a release. @param folder its checkout */
export async function internalsOf(commit: (typeof RELEASED)[number], folder: string, part: keyof typeof FLAT) {
  return Object.assign({}, ...(await Promise.all(MODULES[commit][part].map((path) => import(join(folder, path))))))
}

/** A folder with the sources of `commit` and its dependencies, removed when the process ends. */
export function checkout(commit: string): string {
  const parent = mkdtempSync(join(tmpdir(), 'seata-released-'))
  process.once('exit', () => rmSync(parent, { recursive: true, force: true }))
  const folder = join(parent, commit)
  mkdirSync(folder, { recursive: true })
  const archive = execFileSync('git', ['-C', root, 'archive', commit], { maxBuffer: 2 ** 30 })
  execFileSync('tar', ['-x', '-C', folder], { input: archive })
  symlinkSync(dependenciesOf(folder), join(folder, 'node_modules'))
  return folder
}

/** Installing takes half a minute. So our own packages serve if they have the same versions, and otherwise all test files share one installation. */
function dependenciesOf(sources: string): string {
  const [ours, needed] = [new Set(packagesOf(root)), packagesOf(sources)]
  if (needed.every((one) => ours.has(one))) return join(root, 'node_modules')
  const cache = join(root, 'node_modules/.cache', `released-${hash('sha256', needed.join()).slice(0, 16)}`)
  const installed = join(cache, 'node_modules')
  if (existsSync(installed)) return installed
  mkdirSync(cache, { recursive: true })
  // An installation that is interrupted must not be found later.
  const unfinished = mkdtempSync(join(cache, 'unfinished-'))
  for (const file of ['package.json', 'package-lock.json']) copyFileSync(join(sources, file), join(unfinished, file))
  execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: unfinished, stdio: 'ignore' })
  if (!existsSync(installed)) renameSync(join(unfinished, 'node_modules'), installed)
  rmSync(unfinished, { recursive: true })
  return installed
}

/** Place and version of each package in the lock file, except the project itself. */
function packagesOf(folder: string): string[] {
  const lock = readFileSync(join(folder, 'package-lock.json'), 'utf8')
  const { packages } = JSON.parse(lock) as { packages: Record<string, { version: string }> }
  return Object.entries(packages).flatMap(([place, { version }]) => (place === '' ? [] : `${place}@${version}`))
}
