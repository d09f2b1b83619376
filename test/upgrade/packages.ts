// A version as npm would hand it out: compiled, with its types, in a folder where a program of a user can lie beside it.
import { execFileSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** The package made of the sources in `folder`; a program in it imports it by its name. Removed when the process ends. */
export function packageOf(folder: string): string {
  const made = mkdtempSync(join(tmpdir(), 'seata-package-'))
  process.once('exit', () => rmSync(made, { recursive: true, force: true }))
  copyFileSync(join(folder, 'package.json'), join(made, 'package.json'))
  symlinkSync(join(folder, 'node_modules'), join(made, 'node_modules'))
  mkdirSync(join(made, 'user'))
  const [dist, isBundled] = [join(made, 'dist'), existsSync(join(folder, '.ci/bundle.js'))]
  compile(folder, '-p', '.tsconfig.build.json', '--outDir', dist, '--emitDeclarationOnly', String(isBundled))
  if (isBundled) bundleInto(folder, dist)
  return made
}

export function bundleInto(folder: string, dist: string): void {
  const program = "import('./.ci/bundle.js').then(({ bundle }) => bundle(process.argv[1]))"
  execFileSync(process.execPath, ['--eval', program, dist], { cwd: folder })
}

/** Throws what the compiler says. */
export function compile(folder: string, ...args: string[]): void {
  try {
    execFileSync(process.execPath, ['node_modules/typescript/bin/tsc', ...args], { cwd: folder, encoding: 'utf8' })
  } catch (error) {
    throw new Error((error as { stdout?: string }).stdout || (error as Error).message, { cause: error })
  }
}
