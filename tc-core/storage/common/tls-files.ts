// The options `ca`, `cert` and `key` in the URL of a store: PEM files for encrypted connections.
import { readFileSync } from 'node:fs'
import { StorageError } from './port.ts'

export const TLS_OPTIONS = ['ca', 'cert', 'key'] as const

/**
 * The paths of the PEM files. They are read for each new connection, because certificates are renewed while a process
 * runs.
 */
export type TlsFiles = { readonly [Option in (typeof TLS_OPTIONS)[number]]?: string }
export type TlsContent = { readonly [Option in (typeof TLS_OPTIONS)[number]]?: Buffer }

/** Throws an error if a file cannot be read. */
export function tlsFilesIn(options: URLSearchParams): TlsFiles {
  const files: TlsFiles = Object.fromEntries(
    TLS_OPTIONS.flatMap((name) => (options.has(name) ? [[name, options.get(name)]] : []))
  )
  if ((files.cert === undefined) !== (files.key === undefined)) throw new Error('cert and key belong together')
  readTlsFiles(files)
  return files
}

export function readTlsFiles(files: TlsFiles): TlsContent {
  try {
    return Object.fromEntries(Object.entries(files).map(([name, path]) => [name, readFileSync(path)]))
  } catch (error) {
    throw new StorageError((error as Error).message, { kind: 'certificate' })
  }
}
