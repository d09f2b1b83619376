// Installs ORMs and frameworks into a folder below the project's node_modules, from where they find the project's own `pg` and `mysql2`.
import { execFile } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import manifest from './package.json' with { type: 'json' }

const CACHE = join(import.meta.dirname, '../../../../node_modules/.cache/libraries')
const run = promisify(execFile)

/** Resolves with the folder that has these packages in its node_modules. */
export async function install(...names: (keyof typeof manifest.dependencies)[]): Promise<string> {
  const packages = names.map((name) => `${name}@${manifest.dependencies[name]}`)
  const folder = join(CACHE, packages.join('+').replace(/[/:]/g, '-'))
  const done = join(folder, 'installed')
  if (existsSync(done)) return folder
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), '{}')
  const flags = ['--legacy-peer-deps', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline']
  await run('npm', ['install', '--prefix', folder, ...flags, ...packages], { cwd: folder })
  // In an application, npm would share one copy of each of these.
  for (const shared of ['pg', 'mysql2', '@opentelemetry/api'])
    rmSync(join(folder, 'node_modules', shared), { recursive: true, force: true })
  writeFileSync(done, '')
  return folder
}

/** Also generates the client for schema.prisma, as `./generated`. */
export async function installPrisma(): Promise<string> {
  const folder = await install('prisma', '@prisma/client', '@prisma/adapter-pg')
  copyFileSync(join(import.meta.dirname, 'schema.prisma'), join(folder, 'schema.prisma'))
  // Prisma would otherwise look for updates, and download its engine for migrations, which `generate` does not run.
  const env = { ...process.env, CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: '/bin/false' }
  await run(process.execPath, ['node_modules/prisma/build/index.js', 'generate'], { cwd: folder, env })
  return folder
}
