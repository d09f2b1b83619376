// The version of this package, for --version, the log, health checks, metrics and traces.
import { readFileSync } from 'node:fs'

/** From package.json; `unknown` if a bundler left it out. */
export const VERSION = readVersion()

function readVersion(): string {
  // package.json is two folders up from the sources, and three from the compiled code.
  for (const path of ['../../package.json', '../../../package.json']) {
    try {
      const { name, version } = JSON.parse(readFileSync(new URL(path, import.meta.url), 'utf8'))
      if (name === 'fastify-seata' && version !== undefined) return version
    } catch {
      // Try the other path.
    }
  }
  return 'unknown'
}
