// The project as its users get it: as a package file, or as a git repository.
import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import manifest from '../../package.json' with { type: 'json' }

export const ROOT = join(import.meta.dirname, '../..')

/** Resolves with both outputs. If the program fails, the error has them. */
export function run(cwd: string, command: string, ...args: string[]): Promise<{ stdout: string; stderr: string }> {
  const running = promisify(execFile)(command, args, { cwd })
  return running.catch(({ stdout, message }) => Promise.reject(new Error(message + stdout)))
}

/** Packing writes dist/, which other tests may be reading in the project itself. The copy is removed when the process ends. */
async function copyOfProject(): Promise<string> {
  const copy = mkdtempSync(join(tmpdir(), 'seata-project-'))
  process.once('exit', () => rmSync(copy, { recursive: true, force: true }))
  const { stdout } = await run(ROOT, 'git', 'ls-files', '-z', '--cached', '--others', '--exclude-standard')
  for (const file of stdout.split('\0').filter(Boolean))
    if (existsSync(join(ROOT, file))) cpSync(join(ROOT, file), join(copy, file))
  return copy
}

export async function packageFile(): Promise<string> {
  const copy = await copyOfProject()
  symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'))
  await run(copy, 'npm', 'pack')
  return join(copy, `${manifest.name}-${manifest.version}.tgz`)
}

export async function gitUrl(): Promise<string> {
  const copy = await copyOfProject()
  const git = (...args: string[]) =>
    run(copy, 'git', '-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args)
  await git('init', '--quiet')
  await git('add', '.')
  await git('commit', '--quiet', '--no-gpg-sign', '--message', 'Copy')
  return `git+${pathToFileURL(copy)}#${(await git('rev-parse', 'HEAD')).stdout.trim()}`
}
