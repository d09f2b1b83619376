// Builds, starts and stops all processes of the shop, and reads their books.
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Collector } from './collector.ts'
import { mariadb, postgres } from './databases.ts'
import type { Order } from './orders.ts'
import { type Command, choosePorts, Program } from './program.ts'

const HERE = import.meta.dirname
const BUILD = join(HERE, '../../node_modules/.cache/shop')
const RETRY_MS = 500
const SERVICES = ['postgres', 'mariadb', 'coordinator', 'payment', 'shipping', 'orders', 'gateway'] as const
export type Service = (typeof SERVICES)[number]
type Ports = Record<Service | 'console', number>

export interface Books {
  readonly stock: { item: number; available: number }[]
  readonly orders: { order: string; quantity: number; confirmed: boolean }[]
  readonly mails: { order: string }[]
  readonly accounts: { id: number; balance: number }[]
  readonly payments: { order: string; amount: number }[]
  readonly shipments: { order: string; state: 'prepared' | 'shipped' }[]
}

interface Answer {
  readonly status: number
  readonly xid?: string
  readonly code?: string
  readonly message: string
}

export class Shop {
  /** Data and logs. It is deleted by `stop`. */
  readonly folder = mkdtempSync(join(tmpdir(), 'seata-shop-'))
  readonly collector = new Collector()
  readonly programs = new Map<string, Program>()
  #ports!: Ports
  #isStopped = false

  url(name: keyof Ports): string {
    return `http://127.0.0.1:${this.#ports[name]}`
  }

  async start(): Promise<void> {
    this.#ports = await choosePorts([...SERVICES, 'console'])
    const commands = this.#commands(await this.collector.listen())
    const inTurn = async (...names: (keyof typeof commands)[]) => {
      for (const name of names) {
        if (this.#isStopped) return
        const program = new Program(name, this.folder, commands[name])
        this.programs.set(name, program)
        await program.start()
      }
    }
    await Promise.all([
      inTurn('maven'),
      inTurn('pip', 'shipping'),
      inTurn('initdb', 'postgres'),
      inTurn('mariadb-install-db', 'mariadb'),
      inTurn('coordinator')
    ])
    await Promise.all([inTurn('payment'), inTurn('orders', 'gateway')])
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all([...this.programs.values()].map((program) => program.kill()))
    await this.collector.close()
    rmSync(this.folder, { recursive: true, force: true })
  }

  /** Repeats the request until it is accepted or refused. */
  async order(order: Order): Promise<Answer> {
    for (; !this.#isStopped; await sleep(RETRY_MS)) {
      const answer = await this.#post(order).catch(() => undefined)
      if (answer && answer.status < 500 && answer.code !== 'SEATA_KEY_IN_USE') return answer
    }
    throw new Error('the shop has stopped')
  }

  async #post(order: Order): Promise<Answer> {
    const headers = { 'content-type': 'application/json', 'idempotency-key': order.order }
    const response = await fetch(`${this.url('gateway')}/orders`, {
      method: 'POST',
      headers,
      body: JSON.stringify(order)
    })
    return { ...((await response.json()) as { message: string }), status: response.status }
  }

  async get<T>(name: keyof Ports, path: string): Promise<T> {
    const response = await fetch(this.url(name) + path)
    if (!response.ok) throw new Error(`${path} of ${name} answered ${response.status}`)
    return (await response.json()) as T
  }

  async books(): Promise<Books> {
    return {
      ...(await this.get<Pick<Books, 'stock' | 'orders' | 'mails'>>('orders', '/books')),
      ...(await this.get<Pick<Books, 'accounts' | 'payments'>>('payment', '/books')),
      shipments: await this.get('shipping', '/shipments')
    }
  }

  /** Whether all branches have carried out the decisions. */
  async isSettled(): Promise<boolean> {
    const { items, unavailable } = await this.get<Record<string, unknown[]>>('console', '/api/v1/transactions')
    return items!.length === 0 && unavailable!.length === 0
  }

  #commands(collector: string) {
    const ports = this.#ports
    const stock = postgres(this.folder, ports.postgres)
    const money = mariadb(this.folder, ports.mariadb)
    const secret = `whsec_${randomBytes(32).toString('base64')}`
    const participants = join(this.folder, 'participants.yaml')
    writeFileSync(participants, `shipping: { url: "${this.url('shipping')}/callback", secrets: ["${secret}"] }\n`, {
      mode: 0o600
    })

    const COORDINATOR = `127.0.0.1:${ports.coordinator}`
    const DATABASE_URL = `postgres://shop@127.0.0.1:${ports.postgres}/postgres`
    const tracing = { OTEL_EXPORTER_OTLP_ENDPOINT: collector, OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json' }
    const service = (name: Service, file: string, args: string[], env: Record<string, string>): Command => ({
      file,
      args,
      env: { PORT: `${ports[name]}`, ...env },
      ready: /listening on \d+/
    })
    const node = (name: Service, env: Record<string, string>) =>
      service(name, process.execPath, [join(HERE, `${name}.ts`)], { COORDINATOR, ...tracing, ...env })
    const listening = ['--port', `${ports.coordinator}`, '--http-port', `${ports.console}`]
    const classes = `${BUILD}/payment/classes:${BUILD}/payment/dependency/*`

    return {
      maven: { file: 'mvn', args: ['-q', '-B', '-f', join(HERE, 'payment'), `-Doutput=${BUILD}/payment`, 'compile'] },
      pip: {
        file: 'python3',
        args: ['-m', 'pip', 'install', '-q', '--target', `${BUILD}/python`, '-r', join(HERE, 'requirements.txt')]
      },
      initdb: stock.install,
      postgres: stock.serve,
      'mariadb-install-db': money.install,
      mariadb: money.serve,
      coordinator: {
        file: process.execPath,
        args: [join(HERE, '../../plugin/cli.ts'), 'start', ...listening, '--participants', participants],
        env: tracing,
        ready: /Seata on \S+, HTTP on/
      },
      payment: service(
        'payment',
        'java',
        [
          '-XX:TieredStopAtLevel=1',
          '-Xmx256m',
          `-Dservice.default.grouplist=${COORDINATOR}`,
          '-cp',
          classes,
          'shop.Payment'
        ],
        { DATABASE_URL: `jdbc:mysql://127.0.0.1:${ports.mariadb}/shop?user=root&createDatabaseIfNotExist=true` }
      ),
      shipping: service('shipping', 'python3', [join(HERE, 'shipping.py')], {
        PYTHONPATH: `${BUILD}/python`,
        DATA: join(this.folder, 'shipping.db'),
        TRANSACTIONS_URL: this.url('console'),
        TRANSACTIONS_TOKEN: '',
        WEBHOOK_SECRET: secret
      }),
      orders: node('orders', {
        DATABASE_URL,
        PAYMENT_URL: this.url('payment'),
        SHIPPING_URL: this.url('shipping')
      }),
      gateway: node('gateway', { DATABASE_URL, ORDERS_URL: this.url('orders') })
    } satisfies Record<string, Command>
  }
}
