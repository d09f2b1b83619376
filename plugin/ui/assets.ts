// The files of the web pages: our own from the folder web/, and the libraries. They need no build, but browsers do not
// know where a library is, so imports get its path instead of its name.
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { extname, join, posix } from 'node:path'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { LIBRARIES, locate } from './libraries.ts'

const pack = promisify(gzip)

const TYPES: Readonly<Record<string, string | undefined>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml'
}

export interface Asset {
  readonly type: string
  readonly body: Buffer
  packed: Promise<Buffer> | null
}

/**
 * Finds the folder web/. In the compiled package, this file is in `dist/plugin/ui`, but the pages stay in `plugin/ui`.
 */
function webFolder(): string {
  const folders = [join(import.meta.dirname, 'web'), join(import.meta.dirname, '../../../plugin/ui/web')]
  const found = folders.find((folder) => existsSync(join(folder, 'index.html')))
  if (found === undefined) throw new Error(`the web pages are missing: ${folders.join(' and ')} have no index.html`)
  return found
}

/** Replaces the names of libraries in imports by paths relative to `file`. */
function withPaths(text: string, file: string): string {
  return text.replace(/((?:^|[\s;}])(?:from|import)\s*)(["'])([^"'.][^"']*)\2/gm, (all, before, quote, name) => {
    const library = LIBRARIES[name]
    if (library === undefined) return all
    const path = posix.relative(posix.dirname(file), `lib/${library}`)
    return `${before}${quote}${path.startsWith('.') ? path : `./${path}`}${quote}`
  })
}

async function read(path: string, name: string): Promise<Asset> {
  const type = TYPES[extname(name)] ?? 'application/octet-stream'
  const text = (await readFile(path, 'utf8')).replace(/^\/\/# sourceMappingURL=.*$/gm, '')
  return { type, body: Buffer.from(extname(name) === '.js' ? withPaths(text, name) : text), packed: null }
}

export interface Assets {
  /** The files, by their paths. */
  readonly files: ReadonlyMap<string, Asset>
  /** A hash over all files. */
  readonly hash: string
}

/** Reads the files one at a time, so that the clients of this gateway notice no delay. */
export async function loadAssets(): Promise<Assets> {
  const files = new Map<string, Asset>()
  const web = webFolder()
  // Sorted, because folders are read in any order, and all gateways of a version need the same hash.
  for (const entry of (await readdir(web, { recursive: true })).sort()) {
    const name = entry.replaceAll('\\', '/')
    if (TYPES[extname(name)] !== undefined) files.set(name, await read(join(web, entry), name))
  }
  for (const [library, name] of Object.entries(LIBRARIES) as [string, string][]) {
    files.set(`lib/${name}`, await read(locate(library), `lib/${name}`))
  }
  const hash = createHash('sha256')
  for (const [name, { body }] of files) hash.update(`${name} ${body.length}\n`).update(body)
  return { files, hash: hash.digest('base64url').slice(0, 12) }
}

export function packed(asset: Asset): Promise<Buffer> {
  return (asset.packed ??= pack(asset.body))
}
