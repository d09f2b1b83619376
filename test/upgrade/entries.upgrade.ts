// Each entry of both packages keeps all that the last release exported: its values, its types, and their members.
// The exceptions are in intended-changes.ts.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { ROOT } from '../package/project.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { NEW_ENGINES } from './intended-changes.ts'
import {
  checkTypes,
  clientPackageOf,
  compile,
  manifestOf,
  packageOf,
  TYPE_CHECK,
  typesIn,
  withIntendedChanges
} from './packages.ts'
import { checkout, LAST } from './released.ts'

/** Types of what programs give us, and lists that may grow. They may become wider, and all others only narrower. */
const MAY_WIDEN = /(Options|Definition)$|^(DatabasePool|Propagation|RouteTransaction|SeataErrorCode|Trust)$/
/** Sample arguments of the generic types. */
const ARGUMENTS: Readonly<Record<string, string>> = {
  Action: '<Date, number>',
  AfterCommit: '<Date>',
  AfterCommitDefinition: '<Date>',
  AfterJson: '<{ at: Date }>',
  BranchContext: '<string>',
  ClientOf: '<unknown>',
  PendingMessage: '<Date>',
  PrepareContext: '<string>',
  RollbackContext: '<string>',
  StepDefinition: '<Date, number, false>',
  TccDefinition: '<Date, number, false>'
}

/** Both versions share one Fastify, as they would in an app. */
const OPTIONS = {
  paths: { fastify: [join(ROOT, 'node_modules/fastify/fastify.d.ts')] },
  typeRoots: [join(ROOT, 'node_modules/@types')]
}

const HELPERS = `type OwnKeys<T> = T extends object ? keyof T : never
type Keys<T> = T extends object ? { [K in keyof T]-?: K | [K, OwnKeys<T[K]>] }[keyof T] : never
// The compiler cannot compare two copies of a conditional type, so these methods lose their type parameters.
type Generic = 'tcc' | 'step' | 'afterCommit'
type Erased<F> = F extends (...args: infer A) => infer R ? (...args: A) => R : never
type Plain<T> = T extends Record<Generic, unknown> ? Omit<T, Generic> & { [K in Generic]: Erased<T[K]> } : T
// The compiler lets a method narrow its parameters, so these are also compared alone.
type Inputs<T> = { [K in keyof T]-?: NonNullable<T[K]> extends (...args: infer A) => unknown ? (...args: A) => void : unknown }
// A class with private members fits nothing but itself, so only the names of its public members are compared.
type Members<T> = T extends abstract new (...args: never) => infer I ? Record<keyof I | keyof T, true>
  : T extends (...args: infer A) => Promise<infer R> ? (...args: A) => Promise<Plain<R>>
  : T extends (...args: never) => unknown ? T : { [K in keyof T]: T[K] }`

function checksOfType(name: string): string[] {
  const [before, now] = ['before', 'now'].map((version) => `${version}.${name}${ARGUMENTS[name] ?? ''}`)
  const [from, to] = MAY_WIDEN.test(name) ? [before, now] : [now, before]
  const common = `keyof ${before} & keyof ${now}`
  return [
    `(value: Plain<${from}>): Plain<${to}> => value`,
    `(value: Inputs<Pick<${from}, ${common}>>): Inputs<Pick<${to}, ${common}>> => value`,
    // An object still fits a type that has lost an optional member.
    `(key: Keys<${before}>): Keys<${now}> => key`,
    // A program that compares with a word no longer compiles if the type has lost that word.
    `(word: Extract<${before}, string>): Extract<${now}, string> => word`
  ]
}

const checkOfValue = (name: string) => `(value: Members<typeof now.${name}>): Members<typeof before.${name}> => value`

for (const [name, build] of Object.entries({ 'fastify-seata': packageOf, 'fastify-seata-client': clientPackageOf }))
  test.serial(`each entry of ${name} fits programs written against the last release`, async (t) => {
    const [theirs, ours] = [withIntendedChanges(t, build(checkout(LAST))), build(ROOT)]
    const { exports, engines } = manifestOf(theirs)
    t.like(manifestOf(ours), { name, exports, engines: NEW_ENGINES ?? engines })
    for (const entry of Object.values(exports).filter((one) => typeof one === 'object')) {
      const [before, now] = [join(theirs, entry.default), join(ours, entry.default)]
      const [old, current] = [await import(before), await import(now)]
      const [values, types] = [Object.keys(old), typesIn(readFileSync(join(theirs, entry.types), 'utf8'))]
      t.log(`${entry.default}: ${values.length} values, ${types.length} types`)
      t.true(values.length > 0 && types.length > 0)
      for (const key of values) t.is(typeof current[key], typeof old[key], key)

      const folder = temporaryDirectory(t)
      writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions: OPTIONS }))
      const checks = [...types.flatMap(checksOfType), ...values.map(checkOfValue)]
      writeFileSync(
        join(folder, 'types.mts'),
        `import type * as before from ${JSON.stringify(before)}
import type * as now from ${JSON.stringify(now)}
${HELPERS}
export default [${checks.join(',\n')}]`
      )
      t.notThrows(() => compile(ROOT, '-p', folder, ...TYPE_CHECK))
    }
  })

test.serial('a program for the client compiles with the last release, and with this version', (t) => {
  const program = readFileSync(join(import.meta.dirname, 'client-program.ts'), 'utf8')
  for (const made of [checkout(LAST), ROOT].map(packageOf)) {
    const file = join(made, 'user/client-program.ts')
    writeFileSync(file, program.replace('../../plugin/client/index.ts', 'fastify-seata/client'))
    t.notThrows(() => checkTypes(made, file))
  }
})
