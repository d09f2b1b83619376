// Follows the first transaction of docs/tutorials/install.md with the package file in .release, on any platform, and
// compares the output.
import assert from 'node:assert/strict'
import { execSync, spawn } from 'node:child_process'
import { copyFileSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'

const section = readFileSync('docs/tutorials/install.md', 'utf8').split('## A first transaction')[1]
const [install, program, output] = Array.from(section.matchAll(/```\w+\n(.*?)\n```/gs), ([, block]) => block)
const [file] = /fastify-seata-\S+\.tgz/.exec(install)
const cwd = mkdtempSync(join(tmpdir(), 'seata-first-'))
copyFileSync(join('.release', file), join(cwd, file))
execSync(install, { cwd, stdio: 'inherit' })
writeFileSync(join(cwd, 'app.mjs'), program)

const app = spawn(process.execPath, ['app.mjs'], { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
try {
  const lines = []
  for await (const line of createInterface(app.stdout)) if (lines.push(line) && line.startsWith('console:')) break
  console.log(lines.join('\n'))
  const withoutPort = (text) => text.replace(/:\d+/, '')
  assert.equal(withoutPort(lines.join('\n')), withoutPort(output))
} finally {
  app.kill()
}
