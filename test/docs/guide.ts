// Runs the shell commands of a page as its reader would, in an empty folder and with addresses of this machine.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { signal } from '../../plugin/managed-etcd/process.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { commandsOf, ROOT } from './markdown.ts'
import { isElsewhere } from './snippets.ts'

const SERVER = /^(fastify-seata (start|node|gateway)|npm start)\b/
const READY = /^fastify-seata \S+: (?:Seata|node, links) on (\S+):(\d+), HTTP on (\S+):(\d+),.*\n/m

export interface Server {
  readonly host: string
  /** For clients, or of a node's link. */
  readonly port: number
  readonly httpPort: number
  /** Sends SIGTERM, and resolves with the exit code of the command. */
  stop(): Promise<number | null>
}

export class Guide {
  readonly folder: string
  /** Texts of the page, and what stands for them here. They are replaced in this order. */
  readonly words: Record<string, string>
  /** Those that are ready, in the order of their commands. */
  readonly servers: Server[] = []
  readonly #t: ExecutionContext

  constructor(t: ExecutionContext, words: Record<string, string> = {}) {
    this.#t = t
    this.words = words
    this.folder = temporaryDirectory(t)
    mkdirSync(join(this.folder, 'bin'))
    const command = `#!/bin/sh\nexec "${process.execPath}" "${ROOT}/plugin/cli.ts" "$@"\n`
    writeFileSync(join(this.folder, 'bin/fastify-seata'), command, { mode: 0o755 })
    this.write('variables', '')
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), this.#local(text))
  }

  /** Runs all commands of the page in their order, and resolves with what they print. */
  async follow(page: string): Promise<string> {
    let output = ''
    for (const command of commandsOf(page)) if (!isElsewhere(command)) output += await this.run(command)
    return output
  }

  /** Resolves with the output when the command has succeeded, or when it serves. Its variables stay set. */
  async run(command: string): Promise<string> {
    const isServer = SERVER.test(command)
    const line = this.#local(command)
    const variables = join(this.folder, 'variables')
    const script = `. ${variables}; ${isServer ? `exec ${line}` : `${line}; export -p > ${variables}`}`
    const PATH = [join(this.folder, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter)
    const child = spawn('sh', ['-aec', script], {
      cwd: /^np[mx] |^node --import \.\/examples\//.test(line) ? ROOT : this.folder,
      env: { ...process.env, PATH, SEATA_PORT: '0', SEATA_HTTP_PORT: '0' },
      stdio: ['ignore', 'pipe', 'pipe'],
      // A process group of its own, so that its children end with it.
      detached: true
    })
    let [stdout, stderr, isOver] = ['', '', false]
    const closed = once(child, 'close').finally(() => (isOver = true))
    this.#t.teardown(async () => {
      // The group may be gone although its pipes are not closed yet.
      if (!isOver) signal(-child.pid!, 'SIGKILL')
      await closed
    })
    child.stderr.on('data', (chunk) => (stderr += chunk))
    const ready = new Promise<void>((resolve) =>
      child.stdout.on('data', (chunk) => {
        stdout += chunk
        if (isServer && READY.test(stdout)) resolve()
      })
    )
    const [code] = (await Promise.race([ready, closed])) ?? []
    if (isOver && (isServer || code !== 0)) throw new Error(`${line} ended with ${code}: ${stdout}${stderr}`)
    if (!isServer) return stdout
    const [, host, port, , httpPort] = READY.exec(stdout)!
    const stop = async () => {
      child.kill('SIGTERM')
      return (await once(child, 'exit'))[0]
    }
    this.servers.push({ host: host!, port: Number(port), httpPort: Number(httpPort), stop })
    return stdout
  }

  #local(text: string): string {
    const words = Object.entries({ ...this.words, '/var/lib/seata': join(this.folder, 'seata'), '10.0.0.': '127.0.0.' })
    return words.reduce((text, [word, local]) => text.replaceAll(word, () => local), text)
  }
}
