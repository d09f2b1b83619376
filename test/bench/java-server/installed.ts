// A Seata server that the user has installed, for `npm run bench -- --seata PATH`.
import { globSync } from 'node:fs'
import { basename, delimiter, join, resolve } from 'node:path'

export interface Installed {
  /** As in the name of its jar, such as `2.6.0`. */
  readonly version: string
  readonly classPath: string
  readonly mainClass: string
  /** From 2.5 on, a server has no HTTP port of its own. */
  readonly hasOnePort: boolean
}

/** Where Seata's archive and its image have the server's code. The archive's naming server is not among them. */
const IN_FOLDER = ['{,seata-server/}{,target/,lib/,libs/,lib/jdbc/}*.jar', 'classes', 'resources']

/** @param place a folder, or a class path */
export function installedAt(place: string): Installed {
  if (place === '' || place.startsWith('--')) throw new Error('--seata needs a folder or a class path')
  const parts = place.split(delimiter).map((part) => resolve(part))
  const isFolder = parts.length === 1 && !/(\*|\.jar)$/.test(place)
  const entries = isFolder
    ? globSync(IN_FOLDER, { cwd: parts[0] })
        .sort()
        .map((entry) => join(parts[0]!, entry))
    : parts.flatMap((part) => globSync(part.replace(/\*$/, '*.jar')).sort())
  const [version] = ['server', 'core', 'all'].flatMap((name) =>
    entries.flatMap((entry) => new RegExp(`^seata-${name}-(\\d.*)\\.jar$`).exec(basename(entry))?.[1] ?? [])
  )
  if (!version) throw new Error(`${place} has no Seata server: there is no jar such as seata-core-2.6.0.jar`)
  const isFrom = (first: string) => version.localeCompare(first, 'en', { numeric: true }) >= 0
  const mainClass = `${isFrom('2.1') ? 'org.apache' : 'io'}.seata.server.ServerApplication`
  return { version, classPath: entries.join(delimiter), mainClass, hasOnePort: isFrom('2.5') }
}
