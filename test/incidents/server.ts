// One process of the product on a simulated host, put together as the commands `start`, `gateway` and `node` do it.
import type { FastifyInstance } from 'fastify'
import { configure } from '../../plugin/config/config.ts'
import { mount } from '../../plugin/server/coordinator.ts'
import { createServer } from '../../plugin/server/http.ts'
import { startNode } from '../../plugin/server/node-command.ts'
import { Host } from './host.ts'
import type { Site } from './site.ts'

export class Server {
  readonly name: string
  readonly address: string
  readonly isNode: boolean
  host!: Host
  /** The newest one that a gateway supports from its next start on. Default: that of this version. */
  protocol: number | undefined
  readonly #site: Site
  readonly #options: object
  #app: FastifyInstance | undefined

  constructor(site: Site, name: string, address: string, options: object) {
    this.name = name
    this.address = address
    this.isNode = 'link' in options
    this.#site = site
    this.#options = options
  }

  get isRunning(): boolean {
    return this.#app !== undefined && this.host.alive && !this.host.paused
  }

  get http(): string {
    return `${this.address}:${this.isNode ? 7191 : 7091}`
  }

  /** @param changed options for this start only */
  async start(changed: object = {}): Promise<void> {
    this.host = new Host(this.#site, this.name, this.address)
    const options = { host: this.address, ...this.#options, ...changed }
    this.#app = undefined
    this.host.protocol = this.protocol
    this.host.hasTls = 'tlsCert' in options
    if (this.host.hasTls) this.host.time.batch = 1
    this.#app = await this.host.run(async () => {
      const app = createServer({})
      if (this.isNode) return (await startNode(configure(options, 'node'), app)).app
      const coordinator = await mount(app, configure(options, 'plugin'), { isCommand: true })
      await app.listen({ port: 7091 })
      await coordinator.open()
      await coordinator.start()
      return app
    })
  }

  async restart(changed: object = {}): Promise<void> {
    await this.stop()
    await this.start(changed)
  }

  async stop(): Promise<void> {
    const app = this.#app
    if (!app) return this.host.kill()
    this.#app = undefined
    await this.host.run(async () => {
      if (!this.isNode) await app.seata.withdraw(0)
      await app.close()
    })
    this.host.kill()
  }

  /** Asks from its own machine, while virtual time stands still. */
  get(url: string): Promise<{ statusCode: number; body: string }> {
    return this.#app!.inject(url)
  }
}
