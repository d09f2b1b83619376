// The Java program for one version of Seata: adapts the sources to that version, builds them with Maven, and runs them with a coordinator.
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { parseVersion, V1_5_0, V2_3_0, V2_7_0 } from '../../tc-core/wire/messages/version.ts'
import type { Database } from './mariadb.ts'
import { download, findTool, MAVEN, type Processes } from './processes.ts'

const SOURCES = join(import.meta.dirname, 'java')
const APACHE = 'org.apache.seata'
const BEFORE_APACHE = 'io.seata'
const BUILD_MS = 600_000
/** Only ends a program that would otherwise hang. */
const RUN_MS = 600_000

/** The Maven group and Java package of a version. It changed in 2.1.0. */
export function groupOf(version: string): string {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  return major > 2 || (major === 2 && minor >= 1) ? APACHE : BEFORE_APACHE
}

/** The version of the separate jar with the protobuf serializer; null if seata-all has it. 2.4 to 2.6 have none. */
function protobufJarOf(version: string): string | null {
  const number = parseVersion(version)
  if (number < V1_5_0 || version === '2.1.0') return null
  return number > V2_3_0 && number < V2_7_0 ? '2.3.0' : version
}

export interface Round {
  /** The name of its log file. */
  readonly name: string
  /** The feature that all its checks belong to. By default each scenario is a feature. */
  readonly feature?: string
  /** `HOST:PORT` for Seata clients, several separated by semicolons. For a client with discovery, the address that it knows. */
  readonly coordinator: string
  /** A folder with a `registry.conf` that replaces the default one. */
  readonly registry?: string
  /** Scenarios to skip. */
  readonly skipped: readonly string[]
  /** Settings of the client, as system properties. */
  readonly properties?: Readonly<Record<string, string>>
  /** A class that must exist for this feature. Versions without it do not offer the feature. */
  readonly needs?: string
}

export class JavaClient {
  readonly version: string
  readonly #processes: Processes
  readonly #folder: string

  constructor(processes: Processes, folder: string, version: string) {
    this.#processes = processes
    this.version = version
    this.#folder = join(folder, `java-${version}`)
  }

  /** Replaces the package of the newest Seata by that of this version. */
  #named(text: string): string {
    return text.replaceAll(APACHE, groupOf(this.version))
  }

  async build(): Promise<void> {
    const group = groupOf(this.version)
    cpSync(join(SOURCES, 'pom.xml'), join(this.#folder, 'pom.xml'))
    cpSync(join(SOURCES, 'src'), join(this.#folder, 'src'), { recursive: true })
    for (const path of globSync(join(this.#folder, 'src/**/*.java'))) {
      writeFileSync(path, this.#named(readFileSync(path, 'utf8')))
    }
    const properties = [`-Dseata.group=${group}`, `-Dseata.version=${this.version}`, '-Dstyle.color=never']
    const protobuf = protobufJarOf(this.version)
    if (protobuf) properties.push('-Pprotobuf', `-Dseata.protobuf.version=${protobuf}`)
    const build = this.#processes.run(
      `build-${this.version}`,
      {
        command: findTool('mvn'),
        args: ['--batch-mode', '--quiet', ...properties, 'compile', 'dependency:build-classpath'],
        cwd: this.#folder
      },
      BUILD_MS
    )
    await download(build, MAVEN)
  }

  /** Runs the program, and passes each line of its output to `onLine`. Rejects if the program fails. */
  async run(
    database: Database,
    round: Round,
    onLine: (line: string, say: (text: string) => void) => void
  ): Promise<void> {
    const { name, coordinator, registry, skipped, needs } = round
    const properties = { ...round.properties, ...(needs && { 'interop.needs': this.#named(needs) }) }
    const classes = join(this.#folder, 'target/classes')
    const libraries = readFileSync(join(this.#folder, 'target/classpath.txt'), 'utf8').trim()
    const path = [...(registry === undefined ? [] : [registry]), classes, libraries].join(delimiter)
    const schema = `interop_${this.version.replaceAll(/\W/g, '_')}`
    const url = `jdbc:mysql://127.0.0.1:${database.port}/${schema}?createDatabaseIfNotExist=true&useSSL=false`
    await this.#processes.run(
      `client-${this.version}-${name}`,
      {
        command: findTool('java'),
        args: [
          '-Xmx256m',
          '-XX:TieredStopAtLevel=1',
          // Seata 1.4 has an old Spring that generates classes, which Java 17 refuses by default.
          '--add-opens=java.base/java.lang=ALL-UNNAMED',
          '-Dorg.slf4j.simpleLogger.showDateTime=true',
          '-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS',
          ...Object.entries(properties).map(([key, value]) => `-D${key}=${value}`),
          '-cp',
          path,
          'interop.Main',
          coordinator,
          url,
          database.user,
          database.password,
          ...skipped
        ],
        onLine
      },
      RUN_MS
    )
  }
}
