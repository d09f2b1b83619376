// Reads a file of --config: YAML, JSON, Java properties or HOCON, in any common encoding.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { withoutLogin } from '../../../tc-core/base/secrets.ts'
import { invalid } from '../../system/invalid.ts'
import { parseHocon } from './hocon.ts'
import { parseYamlDocuments } from './yaml-document.ts'

/** A key as it is in the file, and its value: a text, a list, or further keys. */
export type Entry = readonly [key: string, value: unknown]

/** Loads parsers on demand, since most starts need none. */
const require = createRequire(import.meta.url)

type Document = readonly Entry[]

/**
 * Returns the documents of the file: one, unless Spring's separators divide it. Every value is the text in the file,
 * because its meaning depends on the option. Throws SEATA_OPTION_INVALID.
 */
export function readConfigFile(path: string, extension?: string): readonly Document[] {
  try {
    return parseConfigText(decoded(readFileSync(path)), extension ?? path)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (path.includes('://')) throw invalid(`${withoutLogin(path)} is a URL, but --config needs the path of a file`)
    throw invalid(
      `the file ${path} cannot be read: ${message.split('\n')[0]}${code === 'EISDIR' ? '; name a file in it' : ''}`
    )
  }
}

/** @param name the file name, whose extension decides the format if the text does not */
export function parseConfigText(text: string, name: string): readonly Document[] {
  return PARSERS[formatOf(name, text)](text)
}

const PARSERS = {
  yaml: parseYaml,
  properties: parseProperties,
  hocon: (text: string): Document[] => [parseHocon(text)]
}

/**
 * Detects the format from the content, mainly from the first line that is not blank or a comment, because files are
 * often saved with the wrong extension. The extension matters only for properties, which can look like YAML.
 */
function formatOf(path: string, text: string): keyof typeof PARSERS {
  const first = text.split('\n').find((line) => !/^\s*([#!]|\/\/|$)/.test(line)) ?? ''
  const isBlock = /^\s*[\w."-]+\s*=?\s*\{/m
  if (isBlock.test(first)) return 'hocon'
  const isProperties = /^\s*[^\s:={}"'[\]]+\s*=/.test(first)
  if (isProperties) return /^\s*[\w."-]+\s*=?\s*\{\s*(#.*|\/\/.*)?$/m.test(text) ? 'hocon' : 'properties'
  return /\.properties$/i.test(path) ? 'properties' : 'yaml'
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
  return text
    .split(/^[#!]---.*$/m)
    .map((part) => parseLines(part).flatMap((line): Entry[] => (typeof line === 'string' ? [] : [[line[0]!, line[1]]])))
}

/**
 * Decodes UTF-8 or UTF-16. Windows editors and shells save UTF-16, usually with a byte order mark. Without that mark,
 * the zero byte of an ASCII letter reveals it.
 */
export function decoded(bytes: Buffer): string {
  const [first = 1, second = 1] = bytes
  const little = (first === 0xff && second === 0xfe) || (first !== 0 && second === 0)
  const big = (first === 0xfe && second === 0xff) || (first === 0 && second !== 0)
  const text = new TextDecoder(little ? 'utf-16le' : big ? 'utf-16be' : 'utf-8').decode(bytes)
  // Replace non-breaking spaces, which come from web pages, and normalize the line ends.
  return text.replaceAll('\u00a0', ' ').replace(/\r\n?/g, '\n')
}
