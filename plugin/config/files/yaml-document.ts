// Reads YAML that may contain secrets. The messages of the parser quote the file, so errors here name only the kind of
// a mistake and its place.
import { createRequire } from 'node:module'
import type { CST, Document, Pair, YAMLError } from 'yaml'
import { isSecretKey, looksLikeSecret } from '../options/secret-keys.ts'
import { checkDecoded, checkSpaces, withLineFeeds } from './text.ts'

/** Loads the YAML parser on demand, since most starts do not need it. */
const require = createRequire(import.meta.url)

const QUOTES = 'texts with special characters need quotes'
const COLON = 'write each key with a colon and a plain space after it, as in "port: 8091"'
const COMMENT = 'a comment must begin with #, also in JSON'
const BEFORE_COMMENT = 'there is a non-breaking space before #: use a plain space, or put the value in quotes'
/** The start of a comment of JavaScript, which YAML takes for text. */
const SLASHES = /(?<!\S)\/(\/|\*+\s)/

/** The usual cause of an error, by the parser's code. */
const HINTS: Readonly<Record<string, string>> = {
  // `kv: memory:`, or a key that is indented
  BLOCK_AS_IMPLICIT_KEY: 'put a value that ends with a colon in quotes, and indent the keys of a block equally',
  // `host: *`
  BAD_ALIAS: 'put a value that begins with * in quotes',
  // `advertise: [::1]:8091`, or a file of another kind
  UNEXPECTED_TOKEN: 'use YAML or JSON, and put a value that begins with a bracket in quotes',
  // `port:8091` before another key
  MULTILINE_IMPLICIT_KEY: COLON,
  TAB_AS_INDENT: 'indent with spaces'
}

/** Returns the documents of a file. Throws if it is not valid, or if YAML would take a part of a secret for syntax. */
export function parseYamlDocuments(written: string): Document.Parsed[] {
  const text = withLineFeeds(written)
  const { parseAllDocuments } = require('yaml') as typeof import('yaml')
  const documents = [...parseAllDocuments(text, { merge: true, logLevel: 'error', keepSourceTokens: true })]
  for (const document of documents) {
    // This comes first, because the parser's errors would only be consequences.
    checkCharacters(text, document)
    if (document.errors[0]) throw syntaxError(text, document.errors[0])
    checkValues(text, document)
  }
  return documents
}

/** Turns a warning or an error of the parser into an error that does not quote the file. */
export function syntaxError(text: string, error: YAMLError): Error {
  const { code, pos } = error
  if (code === 'DUPLICATE_KEY') return new Error(`Map keys must be unique at ${placeOf(text, pos[0])}`)
  const kind = code === 'TAB_AS_INDENT' ? 'tabs as indent' : code.toLowerCase().replaceAll('_', ' ')
  return new Error(`no valid YAML (${kind}) at ${placeOf(text, pos[0])}: ${hintOf(text, error)}`)
}

function hintOf(text: string, { code, pos, message }: YAMLError): string {
  if (text.slice(pos[0]).search(SLASHES) === 0) return COMMENT
  // `port:8091` after another key. The parser has the same code for a missing quote.
  if (code === 'MISSING_CHAR' && message.startsWith('Implicit map keys')) return COLON
  return HINTS[code] ?? QUOTES
}

function placeOf(text: string, offset: number): string {
  const lines = text.slice(0, offset).split('\n')
  return `line ${lines.length}, column ${lines.at(-1)!.length + 1}`
}

/** Checks the keys and values as they are written, without the comments around them. */
function checkCharacters(text: string, document: Document.Parsed): void {
  const { visit, isCollection } = require('yaml') as typeof import('yaml')
  visit(document, {
    Scalar: (role, { srcToken, range, type }, parents) => {
      const { source = '' } = (srcToken ?? {}) as Partial<CST.FlowScalar>
      const start = text.indexOf(source, range![0])
      checkDecoded(text, start, source)
      if (type !== 'PLAIN') return
      const isKey = role === 'key'
      const slashes = isKey || parents.some((one) => isCollection(one) && one.flow) ? source.search(SLASHES) : -1
      if (slashes >= 0) throw new Error(`at ${placeOf(text, start + slashes)}, ${COMMENT}`)
      if (isKey) checkSpaces(text, start, source)
      // YAML begins no comment after a non-breaking space, so the comment would become a part of the value.
      const hash = source.indexOf('\u00a0#')
      if (hash >= 0) throw new Error(`at ${placeOf(text, start + hash)}, ${BEFORE_COMMENT}`)
    }
  })
}

function checkValues(text: string, document: Document.Parsed): void {
  const { visit, isPair, isScalar } = require('yaml') as typeof import('yaml')
  const aliases = new Set<string>()
  visit(document, {
    Alias: (_, alias) => {
      if (!alias.resolve(document))
        throw new Error(`at ${placeOf(text, alias.range![0])}, a value that begins with * names no anchor: ${QUOTES}`)
      aliases.add(alias.source)
    }
  })
  visit(document, {
    Pair: (_, pair, parents) => {
      const { key } = pair
      if (!isScalar(key)) return
      const path = [...parents.filter(isPair), pair].map((one) => String(one.key)).join('.')
      const sign = isSecretKey(path) && misreadSign(text.slice(key.range![1]), pair, aliases)
      if (sign)
        throw new Error(
          `at ${placeOf(text, key.range![0])}, YAML takes the beginning of the secret for ${sign}: put it in single quotes`
        )
    }
  })
}

/**
 * Names the syntax for which YAML mistakes the start of an unquoted secret, or returns null if YAML reads the secret as
 * text. A misread secret would silently be empty or cut off.
 * @param rest the text of the file after the key
 */
function misreadSign(rest: string, { value }: Pair, aliases: ReadonlySet<string>): string | null {
  const { isAlias, isNode, isScalar } = require('yaml') as typeof import('yaml')
  if (!isNode(value) || isAlias(value)) return null
  const [, written = ''] = /^[ \t]*:[ \t]*(.*)/.exec(rest) ?? []
  if (!isScalar(value)) return /^[[{]/.test(written) ? 'a list or a block' : null
  if (value.tag !== undefined && value.tag !== 'tag:yaml.org,2002:str') return 'a tag'
  if (value.anchor !== undefined && !aliases.has(value.anchor)) return 'an anchor'
  return written.startsWith('#') && looksLikeSecret(written.slice(1)) ? 'a comment' : null
}
