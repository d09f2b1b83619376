// Makes plugin/config/plugin-options.ts from the option table. A mapped type would need no file, but editors only show hints that are comments.
import { allowedOf, defaultOf, type Option, optionsFor } from '../../plugin/config/options/options.ts'

const union = (words: Iterable<string>) => [...words].map((word) => `'${word}'`).join(' | ')

/** The types are those of plugin/config/options/written.ts. */
function typeOf(option: Option): string {
  if (option.type === 'boolean') return 'Switch'
  if (option.type === 'integer') return option.unit === 'bytes' ? 'Size' : option.unit ? 'Duration' : 'Integer'
  const { values, holds = '', pattern = '' } = option
  if (values) return `Choice<${union(values)}>`
  if (holds === 'words') return `Choices<${union(new Set(pattern.match(/[a-z][a-z-]*/g)))}>`
  return ['addresses', 'names', 'transactions', 'urls'].includes(holds) ? 'List' : 'string'
}

function hintOf(option: Option): string {
  const text = option.doc.replace(/\[([^\]]+)\]\(([^)]+)\)/g, '$1 (docs/$2)')
  const hasForm = option.type === 'integer' || (option.type === 'string' && option.form && !option.values)
  const allowed = hasForm ? ` Allowed: ${allowedOf(option)}.` : ''
  const byDefault = defaultOf('plugin', option)
  // A default in the text of such an option is that of the commands.
  return byDefault === ''
    ? text + allowed
    : `${text.replace(/ Default: .*?\.(?= |$)/, '')}${allowed} Default: \`${byDefault}\`.`
}

/** The comment of a field, within 120 columns. */
function commentOf(text: string): string {
  if (`  /** ${text} */`.length <= 120) return `  /** ${text} */`
  return ['  /**', ...text.match(/\S.{0,114}(?= |$)|\S+/g)!.map((line) => `   * ${line}`), '   */'].join('\n')
}

export function pluginOptionsFile(): string {
  const members = optionsFor('plugin').map(
    (option) => `${commentOf(hintOf(option))}\n  ${option.key}?: ${typeOf(option)}\n`
  )
  return `// The options of the plugin, with hints for editors.
// Do not edit: \`npm run docs\` writes this file from options/options.ts.
import type { Choice, Choices, Duration, Integer, List, Size, Switch } from './options/written.ts'

export type PluginOptions = {
${members.join('')}}
`
}
