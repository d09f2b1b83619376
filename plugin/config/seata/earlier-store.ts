// Finds the folder in which version 0.2 kept its store. It read fewer sources, and in another order, so the same
// settings may now name another folder.
import { existsSync } from 'node:fs'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { type Entry, readConfigFile } from '../files/config-file.ts'
import { isSeatas } from './documents.ts'
import { DEFAULT_FOLDER } from './image.ts'
import { variantOf } from './locations.ts'
import { conditionsOf } from './profiles.ts'
import type { Context } from './reading.ts'
import { flatten, nameOf, Settings } from './settings.ts'
import { folderIn } from './store.ts'
import { isOfKubernetes } from './variables.ts'

/** Returns the folder that version 0.2 would have used, or undefined if it could not have started with these files. */
export function earlierFolder(
  named: readonly string[],
  env: NodeJS.ProcessEnv,
  parsed: Context['parsed']
): string | undefined {
  const files = [...named]
  const isNew = (path: string) => existsSync(path) && !files.some((file) => resolve(file) === resolve(path))
  let settings = new Settings(env, (name) => isOfKubernetes(name, env[name]))
  try {
    // The list grows while it is read: the files of profiles follow their file, and a file.conf comes last.
    for (const file of files) {
      const { entries, profiles } = activeIn(parsed.get(file) ?? readConfigFile(file, settings.outsideFiles), env)
      if (!isSeatas(entries)) continue
      settings = settings.with([{ entries, file, origin: 'named', rank: 0 }])
      files.splice(files.indexOf(file) + 1, 0, ...profiles.map((profile) => variantOf(file, profile)).filter(isNew))
      const next = fileConfOf(file, settings)
      if (next !== undefined && isNew(next)) files.push(next)
    }
    return folderIn(settings) ?? DEFAULT_FOLDER
  } catch {
    return undefined
  }
}

/**
 * Selects documents as version 0.2 did: each file chose its own profiles, without placeholders, and empty values were
 * left out.
 */
function activeIn(documents: readonly (readonly Entry[])[], env: NodeJS.ProcessEnv) {
  const filled = documents.map((document) => flatten(document).filter(([, text]) => text !== ''))
  const written = filled.flat().find(([key]) => nameOf(key) === 'spring.profiles.active')?.[1]
  const profiles = (env.SPRING_PROFILES_ACTIVE ?? written ?? 'default').split(/[\s,]+/)
  const counts = (name: string) => (name.startsWith('!') ? !profiles.includes(name.slice(1)) : profiles.includes(name))
  const isActive = (condition?: string) => condition === undefined || condition.split(/[\s,|]+/).some(counts)
  return { entries: filled.filter((document) => isActive(conditionsOf(document).profile)).flat(), profiles }
}

function fileConfOf(file: string, settings: Settings): string | undefined {
  const type = settings.find('config.type')?.text ?? 'file'
  if (settings.find('config.file.name')?.file !== file || type.toLowerCase() !== 'file') return undefined
  const path = settings.peek('config.file.name')!.replace(/^(file|classpath):/, '')
  return isAbsolute(path) ? path : join(dirname(file), path)
}
