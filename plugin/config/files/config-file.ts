// Reads a file of --config: YAML, JSON, Java properties or HOCON, as its extension says.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { extname } from 'node:path'
import type { Pair } from 'dot-properties'
import { withoutLogin } from '../../../tc-core/base/secrets.ts'
import { invalid } from '../../system/invalid.ts'
import { parseHocon } from './hocon.ts'
import type { Variables } from './hocon-fields.ts'
import { checkDecoded, checkSpaces, decoded, withLineFeeds } from './text.ts'
import { parseYamlDocuments } from './yaml-document.ts'

/** A key as it is in the file, and its value: a text, a list, or further keys. */
export type Entry = readonly [key: string, value: unknown]

/** Loads parsers on demand, since most starts need none. */
const require = createRequire(import.meta.url)

type Document = readonly Entry[]
type Parser = (text: string, variables: Variables) => readonly Document[]

const PARSERS: Readonly<Record<string, Parser>> = {
  '.yml': parseYaml,
  '.yaml': parseYaml,
  '.json': parseYaml,
  '.properties': parseProperties,
  '.txt': parseProperties,
  '.conf': (text, variables) => [parseHocon(text, variables)]
}

/**
 * Returns the documents of the file: one, unless Spring's separators divide it. Every value is the text in the file,
 * because its meaning depends on the option. Throws SEATA_OPTION_INVALID.
 * @param variables for the substitutions of HOCON
 * @param extension decides the format
 */
export function readConfigFile(path: string, variables: Variables, extension = extname(path)): readonly Document[] {
  try {
    return parse(decoded(readFileSync(path)), extension, parseUnnamed, variables)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (path.includes('://')) throw invalid(`${withoutLogin(path)} is a URL, but --config needs the path of a file`)
    throw invalid(
      `the file ${path} cannot be read: ${message.split('\n')[0]}${code === 'EISDIR' ? '; name a file in it' : ''}`
    )
  }
}

/** Returns the documents of a text in Nacos, which has properties unless its data ID names another format. */
export function parseNacosText(text: string, dataId: string, variables: Variables): readonly Document[] {
  return parse(text, extname(dataId), parseProperties, variables)
}

function parse(text: string, extension: string, byDefault: Parser, variables: Variables): readonly Document[] {
  return (PARSERS[extension.toLowerCase()] ?? byDefault)(withLineFeeds(text), variables)
}

export const isHocon = (path: string, extension = extname(path)): boolean => extension.toLowerCase() === '.conf'

/** A file without a known extension is YAML, which its author may not expect. */
function parseUnnamed(text: string): Document[] {
  try {
    return parseYaml(text)
  } catch (error) {
    throw new Error(`${(error as Error).message}. If it is not YAML, give it the extension .properties or .conf`)
  }
}

function parseYaml(text: string): Document[] {
  const { visit } = require('yaml') as typeof import('yaml')
  return parseYamlDocuments(text).map((document) => {
    visit(document, {
      Scalar: (_, scalar) => {
        if (scalar.value !== null) scalar.value = scalar.source ?? scalar.value
      }
    })
    const content: unknown = document.toJS()
    if (content === null || content === undefined) return []
    if (typeof content === 'object' && !Array.isArray(content)) return Object.entries(content)
    throw new Error('it must contain one key and value per line, as in "port: 8091"')
  })
}

function parseProperties(text: string): Document[] {
  const { parseLines } = require('dot-properties') as typeof import('dot-properties')
  for (const { key, range } of parseLines(text, true).filter((node): node is Required<Pair> => node.type === 'PAIR')) {
    checkDecoded(text, range[0], text.slice(range[0], range[3]))
    checkSpaces(text, range[0], key)
  }
  return text
    .split(/^[#!]---.*$/m)
    .map((part) => parseLines(part).flatMap((line): Entry[] => (typeof line === 'string' ? [] : [[line[0]!, line[1]]])))
}
