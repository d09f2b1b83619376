// The access file: who may use the HTTP routes, and which Seata clients may do what.
import { Ajv, type ErrorObject, type ValidateFunction } from 'ajv'
import type { Logger } from '../../tc-core/base/logger.ts'
import { decoded } from '../config/files/text.ts'
import { parseYamlDocuments, syntaxError } from '../config/files/yaml-document.ts'
import { WatchedFiles } from '../system/watched-files.ts'
import { HTTP_PROPERTIES, type HttpRules, mistakesIn } from './access/schema.ts'
import { CLIENTS_SCHEMA, type ClientRules } from './clients/schema.ts'

export interface AccessRules extends HttpRules {
  readonly clients?: ClientRules
}

const SCHEMA = {
  type: 'object',
  additionalProperties: false,
  properties: { ...HTTP_PROPERTIES, clients: CLIENTS_SCHEMA }
} as const

export type AccessFile = WatchedFiles<AccessRules>

let compiled: ValidateFunction<AccessRules> | undefined

/** Reads the access file and watches it for changes. Throws SEATA_OPTION_INVALID. */
export function openAccessFile(path: string, logger: Logger): AccessFile {
  compiled ??= new Ajv({ allErrors: true, verbose: true, allowUnionTypes: true }).compile<AccessRules>(SCHEMA)
  const validate = compiled
  return new WatchedFiles(
    [path],
    ([bytes]) => {
      const rules = read(decoded(bytes!))
      // A file is often emptied just before it is rewritten. That must not remove all rules, not even for a moment.
      if (rules === null || rules === undefined) throw new Error('the file is empty')
      const mistakes = validate(rules) ? mistakesIn(rules) : validate.errors!.map(mistakeOf)
      if (mistakes.length > 0) throw new Error(mistakes.join('; '))
      return rules as AccessRules
    },
    logger
  )
}

function read(text: string): unknown {
  const [document, second] = parseYamlDocuments(text)
  if (second) throw new Error('it has several documents: remove the line with ---')
  // What follows an exclamation mark would be left out of the value, with only a warning.
  const tag = document?.warnings.find(({ code }) => code === 'TAG_RESOLVE_FAILED')
  if (tag) throw syntaxError(text, tag)
  return document?.toJS()
}

function mistakeOf({ instancePath, message, params, data }: ErrorObject): string {
  const place = instancePath.slice(1).replaceAll('/', '.') || 'the file'
  if (!('additionalProperty' in params))
    return `${place} ${message}${params.allowedValues ? `: ${params.allowedValues.join(', ')}` : ''}`
  // In `{ secret: ab,cd }`, the rest of the secret is a key without a value.
  const hasValue = (data as Record<string, unknown>)[params.additionalProperty] !== null
  return `${place} ${message}: ${hasValue ? params.additionalProperty : 'a key without a value. Texts with commas need quotes'}`
}
