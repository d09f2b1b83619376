// Ava loads this before every test file, and so do the simulator's processes. With the cache, only the first of them strips the types from a module
// and compiles it.
import { enableCompileCache } from 'node:module'
import { join } from 'node:path'

export const COMPILE_CACHE = join(import.meta.dirname, '../../node_modules/.cache/compiled')

enableCompileCache(COMPILE_CACHE)
