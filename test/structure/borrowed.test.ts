// tc-core/base/borrowed.ts must list all private things of others that the source uses, and nothing else.
import test from 'ava'
import { BORROWED } from '../../tc-core/base/borrowed.ts'
import { shipped, textOf } from './sources.ts'

const LISTED = Object.values(BORROWED).flatMap(Object.keys)
const COMMENTS = /^\s*(\/\/|\/?\*).*$/gm
const code = shipped
  .filter((file) => file !== 'tc-core/base/borrowed.ts')
  .map((file) => textOf(file).replace(COMMENTS, ''))
  .join('\n')

const PRIVATE_USES = [
  // A member that is read, or is named in a type, a pattern or an object.
  /(?<!\.)\.(_[a-z]\w*)/g,
  /(?:^\s*|readonly |\{ )(_[a-z]\w*)(?:\??:|,| \})/gm,
  // A member that is named by a text. Such texts in snake case are names of columns.
  /'(_[a-z]+[A-Z]\w*)'/g,
  /(?:Reflect\.\w+\(\w+, |\[)'(_\w+)'[\])]/g,
  // A symbol of somebody else.
  /Symbol\.for\('(?!fastify-seata\.)([^']+)'\)/g,
  /description === '([^']+)'/g,
  /= '(k[A-Z]\w+)'/g,
  // A search of the call stack.
  /\b(getCallSites|prepareStackTrace|Error\(\)\.stack)\b/g
]

const privateNamesIn = (text: string): string[] => [
  ...new Set(PRIVATE_USES.flatMap((use) => Array.from(text.matchAll(use), ([, name]) => name!)))
]

test('every private name of a dependency that the source uses is listed', (t) => {
  t.deepEqual(
    privateNamesIn(code).filter((name) => !LISTED.includes(name)),
    []
  )
})

test('all that is listed is still in use', (t) => {
  t.deepEqual(
    LISTED.filter((name) => !new RegExp(`\\b${RegExp.escape(name)}\\b`).test(code)),
    []
  )
})

test('the search finds each way to borrow', (t) => {
  const uses = {
    _a: 'pool?._a',
    _b: 'const { _b } = pool',
    _c: "pool['_c']",
    _serveNext: "intercept(pool, '_serveNext')",
    'other.slot': "Symbol.for('other.slot')",
    secret: "symbols.find(({ description }) => description === 'secret')",
    'Error().stack': 'new Error().stack'
  }
  for (const [name, text] of Object.entries(uses)) t.deepEqual(privateNamesIn(text), [name])
})
