// A single real Consul agent that demands tokens. It can be restarted without its services.

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { awaitReady, findTool, type Processes, type RunningProgram } from '../interop/processes.ts'
import { PATIENCE_MS } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'

const MASTER = 'test-master'

export class ConsulServer {
  readonly port: number
  readonly #processes: Processes
  readonly #config: string
  readonly #data: string
  #program: RunningProgram | null = null

  private constructor(processes: Processes, folder: string, [http, serf_lan, server]: readonly number[]) {
    this.port = http!
    this.#processes = processes
    this.#config = join(folder, 'consul.json')
    this.#data = join(folder, 'consul')
    const config = {
      ...{ server: true, bootstrap_expect: 1, node_name: 'one', data_dir: this.#data, primary_datacenter: 'dc1' },
      ...{ bind_addr: '127.0.0.1', advertise_addr: '127.0.0.1', client_addr: '127.0.0.1' },
      ...{ disable_update_check: true, disable_anonymous_signature: true, disable_remote_exec: true },
      ports: { http, serf_lan, server, dns: -1, grpc: -1, serf_wan: -1 },
      acl: { enabled: true, default_policy: 'deny', tokens: { master: MASTER, agent: MASTER } },
      performance: { raft_multiplier: 1 }
    }
    writeFileSync(this.#config, JSON.stringify(config))
  }

  static async start(processes: Processes, folder: string): Promise<ConsulServer> {
    const server = new ConsulServer(processes, folder, [await freePort(), await freePort(), await freePort()])
    await server.#run()
    return server
  }

  async #run(): Promise<void> {
    const args = ['agent', '-config-file', this.#config]
    this.#program = this.#processes.start('consul', { command: findTool('consul'), args })
    await awaitReady(this.#program, PATIENCE_MS, () => this.ask('GET', 'acl/policies').catch(() => undefined))
  }

  async restartEmpty(): Promise<void> {
    this.#program!.kill()
    await this.#program!.exit
    for (const name of ['services', 'checks']) rmSync(join(this.#data, name), { recursive: true, force: true })
    await this.#run()
  }

  /** A token that may write one service, and has these further rules. */
  async tokenFor(service: string, rules = ''): Promise<string> {
    await this.ask('PUT', 'acl/policy', { Name: service, Rules: `service "${service}" { policy = "write" }\n${rules}` })
    return (await this.ask<{ SecretID: string }>('PUT', 'acl/token', { Policies: [{ Name: service }] })).SecretID
  }

  /** The addresses that Seata's clients find. */
  async find(cluster: string): Promise<string[]> {
    const path = `health/service/${cluster}?passing&tag=services`
    const found = await this.ask<{ Service: { Address: string; Port: number } }[]>('GET', path)
    return found.map(({ Service }) => `${Service.Address}:${Service.Port}`)
  }

  async ask<T>(method: string, path: string, json?: object): Promise<T> {
    const options = { method, headers: { 'x-consul-token': MASTER }, body: json && JSON.stringify(json) }
    const response = await fetch(`http://127.0.0.1:${this.port}/v1/${path}`, options)
    const text = await response.text()
    if (!response.ok) throw new Error(`${path}: ${text}`)
    return JSON.parse(text || 'null')
  }
}
