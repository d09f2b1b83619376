// The libraries of the web console. The package has copies of their files; a checkout reads them from node_modules.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The folder with the copies, which the build fills. */
export const COPIES = join(import.meta.dirname, 'lib')

/** Where each library is served, below `lib/`. */
export const LIBRARIES: Readonly<Record<string, string | undefined>> = {
  preact: 'preact.js',
  'preact/hooks': 'hooks.js',
  htm: 'htm.js',
  'htm/preact': 'html.js',
  '@preact/signals': 'signals.js',
  '@preact/signals-core': 'signals-core.js',
  uplot: 'uplot.js',
  'uplot/dist/uPlot.min.css': 'uplot.css',
  '@noble/hashes/hmac.js': 'noble/hmac.js',
  '@noble/hashes/sha2.js': 'noble/sha2.js',
  '@noble/hashes/utils.js': 'noble/utils.js',
  '@noble/hashes/_md.js': 'noble/_md.js',
  '@noble/hashes/_u64.js': 'noble/_u64.js'
}

/**
 * Locates a library in node_modules. Two need special cases: Node.js would choose another file for uPlot, and `_u64.js`
 * is not exported by its package.
 */
export function installedAt(library: string): string {
  const resolve = (name: string) => fileURLToPath(import.meta.resolve(name))
  if (library === 'uplot') return resolve('uplot/dist/uPlot.esm.js')
  if (library === '@noble/hashes/_u64.js') return join(resolve('@noble/hashes/sha2.js'), '../_u64.js')
  return resolve(library)
}

export function locate(library: string): string {
  return existsSync(COPIES) ? join(COPIES, LIBRARIES[library]!) : installedAt(library)
}
