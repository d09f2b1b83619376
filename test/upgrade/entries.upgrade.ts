// Each entry of both packages keeps all that the last release exported: its values, its types, and their members.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { ROOT } from '../package/project.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { checkTypes, clientPackageOf, manifestOf, packageOf, typesIn } from './packages.ts'
import { checkout, RELEASED } from './released.ts'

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
  StepDefinition: '<Date, number, false>',
  TccDefinition: '<Date, number, false>'
}

const HELPERS = `type Keys<T> = T extends object ? keyof T : never
// A class with private members fits nothing but itself, so only the names of its public members are compared.
type Members<T> = T extends abstract new (...args: never) => infer I ? Record<keyof I | keyof T, true>
  : T extends (...args: never) => unknown ? T : { [K in keyof T]: T[K] }`

function checksOfType(name: string): string[] {
  const [before, now] = ['before', 'now'].map((version) => `${version}.${name}${ARGUMENTS[name] ?? ''}`)
  const [from, to] = MAY_WIDEN.test(name) ? [before, now] : [now, before]
  // An object still fits a type that has lost an optional member.
  return [`(value: ${from}): ${to} => value`, `(key: Keys<${before}>): Keys<${now}> => key`]
}

const checkOfValue = (name: string) => `(value: Members<typeof now.${name}>): Members<typeof before.${name}> => value`

for (const [name, build] of Object.entries({ 'fastify-seata': packageOf, 'fastify-seata-client': clientPackageOf }))
  test.serial(`each entry of ${name} fits programs written against the last release`, async (t) => {
    const [theirs, ours] = [build(checkout(RELEASED.at(-1)!)), build(ROOT)]
    const { exports, engines } = manifestOf(theirs)
    t.like(manifestOf(ours), { name, exports, engines })
    for (const entry of Object.values(exports).filter((one) => typeof one === 'object')) {
      const [before, now] = [join(theirs, entry.default), join(ours, entry.default)]
      const [old, current] = [await import(before), await import(now)]
      const [values, types] = [Object.keys(old), typesIn(readFileSync(join(theirs, entry.types), 'utf8'))]
      t.log(`${entry.default}: ${values.length} values, ${types.length} types`)
      t.true(values.length > 0 && types.length > 0)
      for (const key of values) t.is(typeof current[key], typeof old[key], key)

      const file = join(temporaryDirectory(t), 'types.mts')
      const checks = [...types.flatMap(checksOfType), ...values.map(checkOfValue)]
      writeFileSync(
        file,
        `import type * as before from ${JSON.stringify(before)}
import type * as now from ${JSON.stringify(now)}
${HELPERS}
export default [${checks.join(',\n')}]`
      )
      t.notThrows(() => checkTypes(ROOT, file))
    }
  })
