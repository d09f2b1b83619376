// Builds the Java programs in client/, and talks to programs that answer each line of input with a line that begins with `done`.
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { download, findTool, MAVEN, Processes } from '../interop/processes.ts'

const BUILD_MS = 600_000

/**
 * Resolves with the class path.
 * @param libraries further ones, as `group:artifact:version`
 * @param executions XML for Maven's dependency plugin
 */
export async function buildJavaClient(
  folder: string,
  libraries: readonly string[] = [],
  executions = ''
): Promise<string> {
  cpSync(join(import.meta.dirname, 'client'), folder, { recursive: true })
  const pom = join(folder, 'pom.xml')
  const tags = '<dependency><groupId>$1</groupId><artifactId>$2</artifactId><version>$3</version></dependency>'
  const added = libraries.map((library) => library.replace(/(.+):(.+):(.+)/, tags)).join('')
  writeFileSync(
    pom,
    readFileSync(pom, 'utf8')
      .replace('</dependencies>', `${added}</dependencies>`)
      .replace(/maven-dependency-plugin<\/artifactId>/, (name) => name + executions)
  )
  const args = ['--batch-mode', '--quiet', 'compile', 'dependency:build-classpath']
  await download(new Processes(folder).run('build', { command: findTool('mvn'), args, cwd: folder }, BUILD_MS), MAVEN)
  return [join(folder, 'target/classes'), readFileSync(join(folder, 'target/classpath.txt'), 'utf8')].join(delimiter)
}

export class Dialogue {
  readonly child: ChildProcessByStdio<Writable, Readable, null>
  /** What it has printed besides its answers. */
  readonly lines: string[] = []
  readonly #ended: Promise<never>
  #answer: (text: string) => void = () => {}

  constructor(command: string, args: readonly string[]) {
    this.child = spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    this.child.stdin.on('error', () => {})
    createInterface(this.child.stdout).on('line', (line) => {
      if (line.startsWith('done ')) this.#answer(line.slice('done '.length))
      else this.lines.push(line)
    })
    this.#ended = new Promise((_, reject) => this.child.on('close', (code) => reject(new Error(`ended with ${code}`))))
    this.#ended.catch(() => {})
  }

  ask(line: string): Promise<string> {
    this.child.stdin.write(`${line}\n`)
    return Promise.race([this.#ended, new Promise<string>((resolve) => (this.#answer = resolve))])
  }
}
