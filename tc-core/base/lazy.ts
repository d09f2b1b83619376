// Loads a module when it is first needed, without waiting: frames are handled synchronously, and an `await` would
// reorder them.
import { createRequire } from 'node:module'
import { extname } from 'node:path'

/**
 * Returns a function that loads the module once. A failed attempt throws, and the next call tries again.
 * @param importer `import.meta` of the caller
 * @param specifier as in an import. The compiler does not rewrite `.ts` here, so it is replaced by the caller's own
 * extension.
 */
export function lazy<T>(importer: ImportMeta, specifier: string): () => T {
  let loaded: T | undefined
  return () => (loaded ??= createRequire(importer.url)(specifier.replace(/\.ts$/, extname(importer.filename))) as T)
}
