// Finds the mutants of a source file. Stryker's instrumenter knows most of them, and we add those that it lacks.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'

const INSTRUMENTER = '@stryker-mutator/instrumenter'
const VERSION = '10.3.0'

export const KINDS = ['conditions', 'methods', 'assignments', 'others'] as const
export type Kind = (typeof KINDS)[number]
export const DEFAULT_KINDS: readonly Kind[] = ['conditions', 'methods', 'assignments']

/** By the name of Stryker's mutator. All that are missing here change statements and values, and are `others`. */
const KIND_OF: Readonly<Record<string, Kind>> = {
  ConditionalExpression: 'conditions',
  EqualityOperator: 'conditions',
  LogicalOperator: 'conditions',
  BooleanLiteral: 'conditions',
  MethodExpression: 'methods',
  AssignmentOperator: 'assignments'
}

export interface Mutant {
  readonly kind: Kind
  /** The offsets of the text that is replaced. */
  readonly start: number
  readonly end: number
  readonly replacement: string
}

/** A node of Babel's syntax tree. */
interface Node {
  readonly type: string
  readonly start: number
  readonly end: number
  readonly [field: string]: any
}

interface StrykerMutant {
  readonly mutatorName: string
  readonly replacement: string
  /** Lines and columns begin at 0. */
  readonly location: Record<'start' | 'end', { line: number; column: number }>
}

/** The instrumenter is installed on demand, because it would double the packages that every `npm ci` fetches. */
async function loadTools() {
  const folder = join(import.meta.dirname, '../../node_modules/.cache', `stryker-${VERSION}`)
  mkdirSync(folder, { recursive: true })
  if (!existsSync(join(folder, 'package-lock.json')))
    execFileSync('npm', ['install', '--prefix', folder, '--ignore-scripts', '--no-audit', `${INSTRUMENTER}@${VERSION}`])
  const entry = createRequire(join(folder, 'index.js')).resolve(INSTRUMENTER)
  const { Instrumenter } = await import(entry)
  const babel = await import(createRequire(entry).resolve('@babel/core'))
  const parser = await import(createRequire(entry).resolve('@babel/parser'))
  return { instrumenter: new Instrumenter(new Proxy({}, { get: () => () => false })), types: babel.types, parser }
}

let tools: ReturnType<typeof loadTools> | undefined

/** In the order of their places. */
export async function mutantsOf(name: string, content: string, kinds = DEFAULT_KINDS): Promise<Mutant[]> {
  const { instrumenter, types, parser } = await (tools ??= loadTools())
  const options = { plugins: null, excludedMutations: [], ignorers: [] }
  const { mutants } = await instrumenter.instrument([{ name, content, mutate: true }], options)
  const all: Mutant[] = mutants.map((mutant: StrykerMutant) => fromStryker(mutant, content))
  const tree = parser.parse(content, { sourceType: 'module', plugins: ['typescript'] })
  types.traverseFast(tree, (node: Node) => void all.push(...ownMutantsOf(node, content)))
  return all.filter(({ kind }) => kinds.includes(kind)).sort((a, b) => a.start - b.start)
}

function fromStryker({ mutatorName, replacement, location }: StrykerMutant, content: string): Mutant {
  const offsetOf = ({ line, column }: StrykerMutant['location']['start']) =>
    content.split('\n', line).join('\n').length + Math.sign(line) + column
  return {
    kind: KIND_OF[mutatorName] ?? 'others',
    start: offsetOf(location.start),
    end: offsetOf(location.end),
    // Without brackets, `a || b` in place of `a && b` could bind to its neighbours.
    replacement: mutatorName === 'LogicalOperator' ? `(${replacement})` : replacement
  }
}

/** These mutants behave like the original as long as a test has only one of a thing, or nothing overtakes a promise. */
function* ownMutantsOf(node: Node, content: string): Iterable<Mutant> {
  const textOf = ({ start, end }: Node) => content.slice(start, end)
  const replace = (kind: Kind, { start, end }: Node, replacement: string) => ({ kind, start, end, replacement })
  const { type, callee, expression, operator, left, right } = node
  if (type.endsWith('CallExpression') && callee.property?.name === 'includes') {
    // Finds only the first item of a list, or the beginning of a text. A bracket could continue the line before.
    const call = `${content.slice(node.start, callee.property.start)}indexOf${content.slice(callee.end, node.end)}`
    yield replace('methods', node, `Object.is(${call}, 0)`)
  }
  // Where the result is used, any test would notice that it is missing.
  if (type === 'ExpressionStatement' && expression.type === 'AwaitExpression')
    yield replace('methods', expression, textOf(expression).replace('await', 'void'))
  if (type === 'AssignmentExpression' && ['||=', '&&=', '??=', '+='].includes(operator)) {
    const between = content.slice(left.end, right.start).replace(operator, '=')
    yield replace(
      'assignments',
      node,
      content.slice(node.start, left.end) + between + content.slice(right.start, node.end)
    )
  }
}
