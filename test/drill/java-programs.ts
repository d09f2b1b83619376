// Builds the programs in java/ for one version of Seata's client.
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { groupOf } from '../interop/java-client.ts'
import { download, findTool, MAVEN, Processes } from '../interop/processes.ts'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'

const BUILD_MS = 600_000
const CLASS_PATH = 'org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath'
const EXAMPLES = join(import.meta.dirname, '../../examples/load-balancer')
/** The argument of `java` that turns on the load balancer of the examples. */
export const READY_BALANCER = '-Dclient.loadBalance.type=ReadyLoadBalance'
export const SMALL_JVM = [
  '-Xmx300m',
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '--add-opens=java.base/java.lang=ALL-UNNAMED'
]

/**
 * The arguments of `java`, for a client with this `registry.type` and address.
 * @param repeats it uses the transaction manager of the examples
 */
export type JavaProgram = (registry: string, address: string, repeats?: boolean) => string[]

function provide(folder: string, service: string, example: string): void {
  const services = join(folder, 'META-INF/services')
  mkdirSync(services, { recursive: true })
  writeFileSync(join(services, service), `fastifyseata.${example}`)
}

export async function buildProgram(
  t: TestContext,
  version: string,
  main: 'Order' | 'Begins' | 'Caller' | 'Choices' | 'Shop' | 'Saga'
): Promise<JavaProgram> {
  const cwd = temporaryDirectory(t)
  const group = groupOf(version)
  cpSync(join(import.meta.dirname, 'java'), cwd, { recursive: true })
  cpSync(EXAMPLES, cwd, { recursive: true })
  provide(cwd, `${group}.discovery.loadbalance.LoadBalance`, 'ReadyLoadBalance')
  const sources = [...new Set(['Order', 'ReadyLoadBalance', 'RepeatingTransactionManager', main])].map((name) =>
    join(cwd, `${name}.java`)
  )
  for (const path of sources) writeFileSync(path, readFileSync(path, 'utf8').replaceAll('org.apache.seata', group))
  const args = [
    '-B',
    '-q',
    CLASS_PATH,
    ...(main === 'Saga' ? ['-Psaga'] : []),
    `-Dseata.group=${group}`,
    `-Dseata.version=${version}`,
    '-Dmdep.outputFile=jars'
  ]
  await download(new Processes(cwd).run('build', { command: findTool('mvn'), args, cwd }, BUILD_MS), MAVEN)
  const jars = readFileSync(join(cwd, 'jars'), 'utf8')
  await promisify(execFile)('javac', ['-J-XX:TieredStopAtLevel=1', '-proc:none', '-d', cwd, '-cp', jars, ...sources])
  return (registry, address, repeats) => {
    const settings = mkdtempSync(join(cwd, 'settings-'))
    if (repeats) provide(settings, `${group}.core.model.TransactionManager`, 'RepeatingTransactionManager')
    const config = 'config { type = "file", file { name = "file.conf" } }'
    writeFileSync(
      join(settings, 'registry.conf'),
      `registry { type = "${registry}", ${registry} { serverAddr = "${address}" } }\n${config}`
    )
    writeFileSync(
      join(settings, 'file.conf'),
      `service { vgroupMapping.default_tx_group = "default", default.grouplist = "${address}" }`
    )
    return [...SMALL_JVM, '-cp', [settings, cwd, jars].join(delimiter), main]
  }
}
