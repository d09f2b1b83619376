// Nodes that start their own etcd, as real processes on one machine.

import { readFileSync, rmSync } from 'node:fs'
import { join as path } from 'node:path'
import { MemberClient } from '../../plugin/managed-etcd/members.ts'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { freePort } from '../support/ports.ts'
import { ServerProcess } from '../support/processes.ts'

type Group = 'first' | 'further'

export class ManagedNodes {
  readonly folder: string
  readonly #t: TestContext
  readonly #host: string
  readonly #ports = new Map<string, number>()
  readonly processes = new Map<string, ServerProcess>()
  /** The checkout whose version is started from now on. Default: this one. */
  checkout: string | undefined

  private constructor(t: TestContext, host: string) {
    this.#t = t
    this.#host = host
    this.folder = temporaryDirectory(t)
    // etcd outlives a node that is killed.
    t.teardown(() => {
      for (const process of this.processes.values()) process.child.kill('SIGKILL')
      for (const name of this.#ports.keys()) this.killEtcd(name)
    })
  }

  static async prepare(t: TestContext, names: readonly string[], host = '127.0.0.1'): Promise<ManagedNodes> {
    const nodes = new ManagedNodes(t, host)
    for (const name of names) nodes.#ports.set(name, await freePort())
    return nodes
  }

  /** From its next start on, the node has other ports. */
  async move(name: string): Promise<void> {
    this.#ports.set(name, await freePort())
  }

  link(name: string): string {
    return `${this.#host}:${this.#ports.get(name)}`
  }

  /** The address where etcd serves nodes. */
  client(name: string, group: Group = 'first'): string {
    return `${this.#host}:${this.#ports.get(name)! + (group === 'first' ? 1_000 : 3_000)}`
  }

  start(
    name: string,
    join: readonly string[],
    more: readonly string[] = [],
    env: NodeJS.ProcessEnv = {}
  ): ServerProcess {
    const list = join.map((other) => this.link(other)).join(',')
    const own = [
      '--name',
      name,
      '--kv',
      `etcd:${path(this.folder, name)}`,
      '--link',
      this.link(name),
      '--http-port',
      '0'
    ]
    const process = new ServerProcess(this.#t, ['node', ...own, '--join', list, ...more], env, undefined, this.checkout)
    this.processes.set(name, process)
    return process
  }

  /** Resolves with the HTTP port when the node serves. */
  async ready(name: string): Promise<number> {
    const [, port] = await this.processes.get(name)!.line(/node, links on \S+, HTTP on \S+:(\d+)/)
    return Number(port)
  }

  etcdPid(name: string): number {
    const notes = JSON.parse(readFileSync(path(this.folder, name, 'node.json'), 'utf8')) as { etcd: { pid: number } }
    return notes.etcd.pid
  }

  /** Also its member of a further group. */
  killEtcd(name: string): void {
    for (const folder of [name, ...[1, 2, 3].map((group) => path(name, `group-${group}`))]) {
      try {
        process.kill(this.etcdPid(folder), 'SIGKILL')
      } catch {
        // It has not been started, or has ended.
      }
    }
  }

  loseDisk(name: string): void {
    rmSync(path(this.folder, name), { recursive: true, force: true })
  }

  /** The names of all members that vote, as a member tells; learners are marked with a question mark. */
  async members(at: string, group?: Group): Promise<string[]> {
    const answer = await new MemberClient(null).probe(this.client(at, group))
    // A node that waits until it can begin answers too.
    const members = answer && 'list' in answer ? answer.list : []
    return members.map(({ name = '', isLearner }) => `${name}${isLearner ? '?' : ''}`).sort()
  }
}
