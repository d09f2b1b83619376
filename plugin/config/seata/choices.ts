// Checks the settings of Seata's server that take one of a few words. Any other word would silently mean the default.
import { withoutLogin } from '../../../tc-core/base/secrets.ts'
import { invalid } from '../../system/invalid.ts'
import { REGISTRY_TYPES } from './registries.ts'
import { type Note, type Reader, switchOf } from './row.ts'
import type { Settings } from './settings.ts'
import { MODES } from './store.ts'

interface Choice {
  readonly keys: readonly string[]
  readonly words: readonly string[]
  /** Whether a text is valid; it gets the text in lower case. By default, the text must be one of the words. */
  readonly accepts?: (text: string) => boolean
  /** Whether a mistake is only a warning, because it cannot lead to another store or registry. */
  readonly isHarmless?: (reader: Reader) => boolean
}

/** Settings that map directly to one of our options are not listed, because that option's own check covers them. */
const CHOICES: readonly Choice[] = [
  {
    keys: MODES,
    words: ['file', 'db', 'redis', 'raft'],
    isHarmless: ({ command, has }) => command === 'gateway' || has('kv')
  },
  {
    keys: ['registry.type'],
    words: REGISTRY_TYPES,
    accepts: (text) => text.split(/[\s,]+/).every((type) => type === '' || REGISTRY_TYPES.includes(type)),
    isHarmless: ({ command, has }) => command === 'node' || has('registry')
  },
  { keys: ['config.type'], words: ['file', 'nacos', 'apollo', 'zk', 'consul', 'etcd3', 'springcloudconfig', 'custom'] },
  { keys: ['spring.main.webApplicationType'], words: ['none', 'servlet', 'reactive'], isHarmless: () => true },
  {
    keys: [
      'server.applicationDataLimitCheck',
      'server.ratelimit.enable',
      'server.raft.multiRaftEnabled',
      'server.ssl.enabled',
      'management.server.ssl.enabled',
      'server.raft.ssl.enabled'
    ],
    words: ['true', 'false'],
    accepts: (text) => switchOf(text) !== undefined,
    isHarmless: () => true
  }
]

/** Returns warnings for harmless mistakes, and throws SEATA_OPTION_INVALID for all other mistakes. */
export function checkChoices(settings: Settings, reader: Reader): Note[] {
  const mistakes = CHOICES.flatMap(({ keys, words, accepts = (text) => words.includes(text), isHarmless }) =>
    keys.flatMap((name) => {
      const value = resolvedText(settings, name)
      if (value === undefined || accepts(value.toLowerCase())) return []
      const { key, file } = settings.find(name)!
      const text = `${key} in ${file} is ${JSON.stringify(withoutLogin(value))}, but must be one of ${words.join(', ')}`
      return { text, isFatal: !isHarmless?.(reader) }
    })
  )
  const fatal = mistakes.filter(({ isFatal }) => isFatal)
  if (fatal.length > 0) throw invalid(fatal.map(({ text }) => text).join('; '))
  return mistakes.map(({ text }) => ({ level: 'warn', text }))
}

/** A placeholder without a value is reported where the setting is needed. */
function resolvedText(settings: Settings, key: string): string | undefined {
  try {
    return settings.peek(key)
  } catch {
    return undefined
  }
}
