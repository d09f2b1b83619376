// Spring's profiles: which are active, and which documents apply under them.

import { invalid } from '../../system/invalid.ts'
import type { Entry } from '../files/config-file.ts'
import { flatten, nameOf, type Settings } from './settings.ts'

/** The keys that restrict a document to a profile. The second is the name up to Spring Boot 2.3. */
const ON_PROFILE = ['spring.config.activate.onProfile', 'spring.profiles'].map(nameOf)
const ON_PLATFORM = nameOf('spring.config.activate.onCloudPlatform')
const ACTIVE = 'spring.profiles.active'
const INCLUDE = 'spring.profiles.include'

/**
 * Returns the active profiles. Later ones take precedence.
 * @param settings the settings of all sources that do not depend on a profile
 */
export function profilesOf(settings: Settings): string[] {
  const listIn = (text = '') => text.split(/[\s,]+/).filter((name) => name !== '')
  // Unlike other settings, the included profiles add up over all sources.
  const included = settings
    .all(INCLUDE)
    .flatMap((one) => listIn(settings.resolvedOrWritten(one.text, one.key, one.file)))
  const chosen = [...included, ...listIn(settings.textOrWritten(ACTIVE))]
  const names = new Set<string>()
  const add = (name: string) => {
    if (names.has(name)) return
    names.add(name)
    listIn(settings.textOrWritten(`spring.profiles.group.${name}`)).forEach(add)
  }
  for (const name of chosen.length > 0
    ? chosen
    : listIn(settings.textOrWritten('spring.profiles.default') ?? 'default'))
    add(name)
  return [...names]
}

/** Whether a key chooses profiles. Spring forbids that in a source that depends on one. */
export function choosesProfiles(key: string): boolean {
  return /^spring\.profiles\.(active|include|default|group\..*)$/.test(nameOf(key))
}

/** The profiles and the cloud platform that a document is meant for, if it names any. */
export function conditionsOf(document: readonly Entry[]): { readonly profile?: string; readonly platform?: string } {
  const given = flatten(document).filter(([, text]) => text !== '')
  const textOf = (names: readonly string[]) =>
    given.flatMap(([key, text]) => (names.includes(nameOf(key)) ? [text] : [])).join() || undefined
  return { profile: textOf(ON_PROFILE), platform: textOf([ON_PLATFORM])?.toLowerCase() }
}

/** Detects the cloud platform. Only Kubernetes is recognized. */
export function platformOf(env: NodeJS.ProcessEnv): string {
  return env.KUBERNETES_SERVICE_HOST && env.KUBERNETES_SERVICE_PORT ? 'kubernetes' : 'none'
}

/** Evaluates a list of profile expressions, such as `prod & (eu | !us), test`. Throws SEATA_OPTION_INVALID. */
export function matches(expressions: string, active: readonly string[], file: string): boolean {
  const tokens: string[] = expressions.match(/[()&|!,]|[^\s()&|!,]+/g) ?? []
  const malformed = () => invalid(`the profile expression "${expressions}" in ${file} is malformed`)
  const operand = (): boolean => {
    const token = tokens.shift()
    if (token === '!') return !operand()
    if (token === undefined || /^[)&|,]$/.test(token)) throw malformed()
    if (token !== '(') return active.includes(token)
    const value = expression()
    if (tokens.shift() !== ')') throw malformed()
    return value
  }
  // As in Spring, `&` and `|` cannot be mixed without parentheses.
  const expression = (): boolean => {
    const values = [operand()]
    const operator = tokens[0] === '&' ? '&' : '|'
    while (tokens[0] === operator && tokens.shift()) values.push(operand())
    return operator === '&' ? values.every(Boolean) : values.some(Boolean)
  }
  const values: boolean[] = []
  while (tokens.length > 0) {
    if (tokens[0] === ',') tokens.shift()
    else values.push(expression())
  }
  return values.some(Boolean)
}
