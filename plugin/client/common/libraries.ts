// Finds each copy of a library that the app has loaded, before or after the client, so that it can be patched. It adds
// no hook to the loading of modules, and loads nothing in an app without such a library.
import { subscribe } from 'node:diagnostics_channel'
import { readdirSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import type { Logger } from '../../../tc-core/base/logger.ts'

export interface Library {
  /** The name in its package.json. */
  readonly name: string
  /** The files of its package whose exports `patch` gets. */
  readonly files: readonly string[]
  /**
   * Node.js lists only the CommonJS modules that it has loaded. So if the library is an ES module, this names a package
   * of CommonJS that it imports. Once that is loaded, all installed copies of the library are loaded and patched.
   */
  readonly revealedBy?: string
  /** What the app must do if the library cannot be patched. */
  readonly remedy: string
  /** Throws if it does not know this version. */
  patch(exports: Record<string, unknown>): void
}

/** What the diagnostics channels tell of a `require` or an `import`. */
type LoadEvent = Partial<Record<'result' | 'id' | 'url' | 'parentFilename' | 'parentURL', unknown>>

// Bundlers and Jest would replace a `createRequire` that they can see.
const { createRequire } = process.getBuiltinModule('node:module')
const load = createRequire(process.execPath)
/** The folders in node_modules that hold packages: scopes, and the stores of pnpm, Bun, Deno and Yarn. */
const GROUP = /^(@|\.(pnpm|bun|deno|store)$)/

const searches = new Map<Library, Search>()
const loads = new Set<string>()
let hasNewModules = false

/** Patches the library for the life of the process. Never throws. */
export function patchLibrary(library: Library, log: Logger): void {
  if (searches.has(library)) return
  if (searches.size === 0) {
    subscribe('tracing:module.require:end', onRequire)
    subscribe('tracing:module.import:asyncStart', onImport)
  }
  const search = new Search(library, log)
  searches.set(library, search)
  search.patchAll()
}

/** Patches the copies that the app has loaded since the last search. It costs nothing if no module is new. */
export function patchNewCopies(): void {
  if (!hasNewModules) return
  hasNewModules = false
  for (const search of searches.values()) search.patchAll()
}

/** An app may ask for the same module in each request. */
function isNew({ result, id, url, parentFilename, parentURL }: LoadEvent): boolean {
  return result !== undefined && addNew(loads, `${id ?? url} from ${parentFilename ?? parentURL}`)
}

function onRequire(message: unknown): void {
  const event = message as LoadEvent
  if (!isNew(event)) return
  hasNewModules = true
  const path = String(event.id).replaceAll(sep, '/')
  // Patch only what is loaded already. `patchAll` would also load ES modules, and one of those may be the module that
  // is still loading, and has asked for this one.
  for (const [{ name }, search] of searches) if (path.includes(name)) search.patchListed()
}

function onImport(message: unknown): void {
  if (isNew(message as LoadEvent)) hasNewModules = true
  patchNewCopies()
}

/** The search for the copies of one library. */
class Search {
  readonly #library: Library
  readonly #log: Logger
  readonly #seen = new Set<string>()
  /** The files of installed copies that are still to be loaded. */
  readonly #installed = new Set<string>()

  constructor(library: Library, log: Logger) {
    this.#library = library
    this.#log = log
  }

  patchAll(): void {
    this.patchListed()
    if (this.#installed.size === 0) return
    for (const file of this.#installed) {
      // This fails while the app is importing the same file. The end of that import brings us here again.
      if (attempt(() => load(file))) this.#installed.delete(file)
    }
    this.patchListed()
  }

  /** Patches the copies in the list of Node.js. */
  patchListed(): void {
    const { name, files, revealedBy } = this.#library
    const endings = files.map((file) => join(sep, file))
    const sign = revealedBy && join(sep, 'node_modules', revealedBy, sep)
    for (const [file, module] of Object.entries(load.cache ?? {})) {
      if (sign && file.includes(sign)) this.#findInstalled(file)
      const ending = endings.find((one) => file.endsWith(one))
      if (!ending || !module?.loaded || !addNew(this.#seen, file)) continue
      const manifest = manifestIn(file.slice(0, -ending.length))
      if (manifest?.name === name) this.#patch(module.exports, manifest.version)
    }
  }

  #patch(exports: Record<string, unknown>, version: unknown): void {
    const { name, patch, remedy } = this.#library
    try {
      patch(exports)
    } catch (err) {
      this.#log.warn({ err, version }, `the client does not know this version of ${name}: ${remedy}`)
    }
  }

  /** @param sign a file of the package `revealedBy` */
  #findInstalled(sign: string): void {
    const steps = sign.split(sep)
    for (const [index, step] of steps.entries())
      if (step === 'node_modules') this.#walk(steps.slice(0, index + 1).join(sep))
    // The app of a workspace may have a copy of its own, outside these folders.
    for (const from of [process.argv[1], attempt(() => process.cwd() + sep)]) {
      const file =
        from && addNew(this.#seen, `from ${from}`) && attempt(() => createRequire(from).resolve(this.#library.name))
      if (file) this.#installed.add(file)
    }
  }

  /** Follows no links, because a package manager links only to folders that it keeps in node_modules too. */
  #walk(folder: string): void {
    if (!addNew(this.#seen, folder)) return
    const { name, files } = this.#library
    for (const entry of attempt(() => readdirSync(folder, { withFileTypes: true })) ?? []) {
      if (!entry.isDirectory()) continue
      const path = join(folder, entry.name)
      const manifest = manifestIn(path)
      if (manifest?.name === name && manifest.type === 'module')
        for (const file of files) this.#installed.add(join(path, file))
      this.#walk(GROUP.test(entry.name) ? path : join(path, 'node_modules'))
    }
  }
}

/** Returns false if the set has the text already. */
function addNew(set: Set<string>, text: string): boolean {
  return !set.has(text) && Boolean(set.add(text))
}

function manifestIn(folder: string): { name?: unknown; version?: unknown; type?: unknown } | undefined {
  return attempt(() => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')))
}

/** A file that is missing, broken or forbidden must not fail the app. */
function attempt<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}
