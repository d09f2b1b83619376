// The orders of files and profiles that our tests expect are those of the Spring Boot in Seata's own server.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import test from 'ava'
import { jars } from '../bench/java-server/peer.ts'
import { KEY, ORDERS, prepare } from '../plugin/config/seata/orders.ts'
import { temporaryDirectory } from '../support/directory.ts'

test('Spring Boot ranks files, profiles, imports and variables as we do', (t) => {
  const environments = Object.values(ORDERS).map((order) => {
    const { named, env } = prepare(order, temporaryDirectory(t))
    const variables = Object.entries({ ...env, SPRING_CONFIG_LOCATION: named })
    return variables.map((variable) => variable.join('=')).join('\n')
  })
  const program = join(import.meta.dirname, 'SpringOrder.java')
  const args = ['-XX:TieredStopAtLevel=1', '-cp', join(jars(), '*'), program, KEY, ...environments]
  const output = execFileSync('java', args, { encoding: 'utf8', cwd: temporaryDirectory(t) })
  const found = [...output.matchAll(/^values: (.*)$/gm)].map(([, values]) => values)
  for (const [i, [name, { values }]] of Object.entries(ORDERS).entries()) t.is(found[i], values, name)
})
