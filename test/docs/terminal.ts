// Runs commands that start servers in the background, in one Bash and with free ports in the place of the printed ones.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { signal } from '../../plugin/managed-etcd/process.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'
import { Guide } from './guide.ts'
import { ROOT } from './markdown.ts'

/** How the pages tell their reader to stop the servers. */
export const STOP = 'kill $(jobs -p)'

const PORT = /\b[3679]\d{3}\b|\b80[89]\d\b/g

export class Terminal {
  readonly folder: string
  /** The free port for each printed one. */
  readonly ports: Record<string, number> = {}
  readonly #t: ExecutionContext

  /** The folder has the packages already, so `npm` need not run. */
  constructor(t: ExecutionContext) {
    this.#t = t
    this.folder = new Guide(t).folder
    mkdirSync(join(this.folder, 'node_modules'))
    writeFileSync(join(this.folder, 'package.json'), '{ "type": "module" }')
    symlinkSync(ROOT, join(this.folder, 'node_modules/fastify-seata'))
    for (const name of ['fastify', '@fastify', '@opentelemetry'])
      symlinkSync(join(ROOT, 'node_modules', name), join(this.folder, 'node_modules', name))
  }

  async withFreePorts(text: string): Promise<string> {
    for (const port of text.match(PORT) ?? []) this.ports[port] ??= await freePort()
    return text.replace(PORT, (port) => String(this.ports[port]))
  }

  /** Resolves when the last command has succeeded. `stop` resolves when the servers in the background have ended. */
  async run(script: string): Promise<{ output: string; stop(): Promise<void> }> {
    const PATH = [join(this.folder, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter)
    const NODE_OPTIONS = `--import ${import.meta.resolve('../../examples/from-source.ts')}`
    const env = { ...process.env, PATH, NODE_OPTIONS, GOFLAGS: '-buildvcs=false', OTEL_BSP_SCHEDULE_DELAY: '200' }
    const atEnd = `echo ended with $?; set +e; read; ${STOP}; wait`
    const shell = spawn('bash', ['-ec', `trap '${atEnd}' EXIT\n${script}`], { cwd: this.folder, env, detached: true })
    const closed = once(shell, 'close')
    this.#t.teardown(async () => {
      if (shell.exitCode !== null) return
      signal(-shell.pid!, 'SIGKILL')
      // etcd outlives a node that is killed.
      for (const pid of this.etcdPids()) signal(pid, 'SIGKILL')
      await closed
    })
    let output = ''
    for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (output += chunk))
    await eventually(() => /ended with \d+\n/.test(output), 'the last command', 10 * PATIENCE_MS)
    this.#t.regex(output, /ended with 0\n/)
    const stop = async () => {
      shell.stdin.end()
      await closed
    }
    return { output, stop }
  }

  /** Of the members that the nodes in this folder have started last. */
  etcdPids(): number[] {
    const notes = globSync(join(this.folder, '*/node.json')).map((file) => JSON.parse(readFileSync(file, 'utf8')))
    return notes.flatMap(({ etcd }) => etcd?.pid ?? [])
  }
}
