// The access file: who may use the HTTP routes, and which Seata clients may do what.
import { createRequire } from 'node:module'
import { Ajv, type ErrorObject } from 'ajv'
import type { Logger } from '../../tc-core/base/logger.ts'
import { decoded } from '../config-file.ts'
import { HTTP_PROPERTIES, type HttpRules, mistakesIn } from './access/schema.ts'
import { CLIENTS_SCHEMA, type ClientRules } from './clients/schema.ts'
import { WatchedFiles } from './watched-files.ts'

export interface AccessRules extends HttpRules {
  readonly clients?: ClientRules
}

/** Loads packages that only few starts need. */
const require = createRequire(import.meta.url)

const SCHEMA = {
  type: 'object',
  additionalProperties: false,
  properties: { ...HTTP_PROPERTIES, clients: CLIENTS_SCHEMA }
} as const

const QUOTES = 'Texts with special characters need quotes'

export type AccessFile = WatchedFiles<AccessRules>

/** Throws SEATA_OPTION_INVALID. */
export function openAccessFile(path: string, logger: Logger): AccessFile {
  const validate = new Ajv({ allErrors: true, allowUnionTypes: true }).compile<AccessRules>(SCHEMA)
  return new WatchedFiles(
    [path],
    ([bytes]) => {
      const rules = read(decoded(bytes!))
      // Whoever writes a file often empties it first. That must not take all rules away, not even for a moment.
      if (rules === null || rules === undefined) throw new Error('the file is empty')
      const mistakes = validate(rules) ? mistakesIn(rules) : validate.errors!.map(mistakeOf)
      if (mistakes.length > 0) throw new Error(mistakes.join('; '))
      return rules as AccessRules
    },
    logger
  )
}

/** The messages of the parser repeat parts of the file, perhaps a secret. So only their kind and place are told. */
function read(text: string): unknown {
  const { parseDocument } = require('yaml') as typeof import('yaml')
  const document = parseDocument(text, { logLevel: 'error' })
  // What follows an exclamation mark would be left out of the value, with only a warning.
  const mistake = document.errors[0] ?? document.warnings.find(({ code }) => code === 'TAG_RESOLVE_FAILED')
  if (mistake) {
    const { line, col } = mistake.linePos![0]
    const kind = mistake.code === 'TAB_AS_INDENT' ? 'tabs as indent' : mistake.code.toLowerCase().replaceAll('_', ' ')
    throw new Error(`no valid YAML at line ${line}, column ${col} (${kind}). ${QUOTES}`)
  }
  try {
    return document.toJS()
  } catch {
    throw new Error(`a value that begins with * names no anchor, or there are too many of them. ${QUOTES}`)
  }
}

function mistakeOf({ instancePath, message, params }: ErrorObject): string {
  const place = instancePath.slice(1).replaceAll('/', '.') || 'the file'
  const allowed = params.allowedValues ? `: ${params.allowedValues.join(', ')}` : ''
  return `${place} ${message}${'additionalProperty' in params ? `: ${params.additionalProperty}` : allowed}`
}
