// Where Seata's container image has its files, so that a deployment works if only the image changes.
import { accessSync, constants, existsSync } from 'node:fs'
import { isAbsolute, join, relative, resolve } from 'node:path'
import { holdsStore } from '../options/values.ts'

/** The working directory of Seata's image. */
export const SEATA_HOME = '/seata-server'
/** The data volume of our image. */
export const DEFAULT_FOLDER = './data'

/**
 * The folders in which the image has settings; later folders take precedence. The first is Java's class path. An image
 * built from Seata's archive has `conf`.
 */
export function settingsFolders(home: string): string[] {
  return [join(home, 'resources'), home, join(home, 'conf'), join(home, 'config')]
}

/**
 * Chooses the folder for `store.file.dir`. Seata's image has it below its home, so a volume that is mounted there is
 * used, and otherwise our data volume. A folder that already holds our store comes first. Outside of containers, and
 * for a path outside that home, the setting stays as it is.
 */
export function placeFolder(written: string | undefined, home: string): string | undefined {
  const inHome = resolve(home, written ?? 'sessionStore')
  const below = relative(home, inHome)
  if (below.startsWith('..') || isAbsolute(below) || holdsStore(written ?? DEFAULT_FOLDER)) return written
  const inVolume = written && join(DEFAULT_FOLDER, below)
  if (inVolume && holdsStore(inVolume)) return inVolume
  const [top = ''] = below.split('/')
  if (existsSync(join(home, top))) return inHome
  const isContainer = existsSync(home) || (!isWritable('.') && isWritable(DEFAULT_FOLDER))
  return isContainer && !existsSync(top) ? inVolume : written
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK)
    return true
  } catch {
    return false
  }
}
