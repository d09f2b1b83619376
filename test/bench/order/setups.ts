// The setups of the order benchmark, and the sides that take turns in them.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import type { SqlServer } from '../../support/sql-server.ts'
import { checkout, LAST } from '../../upgrade/released.ts'
import { DATA, ours, type Server } from '../servers.ts'
import { type Product, startDatabase } from './databases.ts'
import type { Settings } from './service.ts'
import type { Shape } from './shapes.ts'
import { type Shop, startShop } from './shop.ts'

const ALL: readonly Shape[] = ['three', 'one', 'read']

export const SIDES = {
  plain: { what: 'no global transaction', mode: 'plain', shapes: ALL },
  'by-hand': { what: 'two-phase commit by hand', mode: 'by-hand', shapes: ['three', 'one'] },
  xa: { what: 'XA', mode: 'xa', shapes: ALL },
  at: { what: 'AT', mode: 'at', shapes: ['three'] },
  dbos: { what: 'DBOS', mode: 'dbos', shapes: ALL },
  released: { what: 'XA, with the last release', mode: 'xa', shapes: ALL }
} satisfies Record<string, { what: string; mode: Settings['mode']; shapes: readonly Shape[] }>

export type SideName = keyof typeof SIDES

export interface Setup {
  readonly product: Product
  /** Otherwise the coordinator is one process on SQLite. */
  readonly hasPeers: boolean
  readonly sides: readonly SideName[]
}

const DBOS: SideName[] = process.env.DBOS ? ['dbos'] : []

export const SETUPS = {
  postgres: { product: 'PostgreSQL', hasPeers: false, sides: ['plain', 'by-hand', 'xa', 'at', ...DBOS] },
  mysql: { product: 'MySQL', hasPeers: false, sides: ['plain', 'by-hand', 'xa', 'at'] },
  peers: { product: 'PostgreSQL', hasPeers: true, sides: ['plain', 'xa'] }
} satisfies Record<string, Setup>

export interface Side {
  readonly name: SideName
  readonly shop: Shop
  /** Those of the coordinator with its store, or of DBOS's own database. */
  readonly coordinatorPids: readonly number[]
}

export interface Running {
  /** Those of the three services. Each side has its own database in each of them. */
  readonly databases: readonly SqlServer[]
  readonly sides: readonly Side[]
  stop(): Promise<void>
}

const built = new Set<string>()

/** Users run the bundled JavaScript, so the benchmark does too. */
function builtCheckoutOf(side: SideName): string {
  const folder = side === 'released' ? checkout(LAST) : join(import.meta.dirname, '../../..')
  if (!built.has(folder)) execFileSync(process.execPath, ['.ci/prepare.js'], { cwd: folder, stdio: 'inherit' })
  built.add(folder)
  return folder
}

/** @param env for all processes that flush */
export async function startSetup({ product, hasPeers, sides: names }: Setup, env: NodeJS.ProcessEnv): Promise<Running> {
  const databases = await Promise.all([0, 1, 2].map(() => startDatabase(product, env)))
  const parts: Pick<Server, 'stop'>[] = [...databases]

  async function startStore(): Promise<{ addresses: string[]; pids: number[] }> {
    const store = await startDatabase('PostgreSQL', env)
    parts.push(store)
    return { addresses: [await store.createDatabase()], pids: [store.pid] }
  }

  async function startCoordinator(cwd: string): Promise<{ addresses: string[]; pids: number[] }> {
    const store = hasPeers ? await startStore() : undefined
    const { start } = ours(DATA, { cwd, env, cli: 'dist/plugin/cli.js', kv: store?.addresses[0] })
    const servers = hasPeers ? [await start(), await start()] : [await start()]
    parts.push(...servers)
    return {
      addresses: servers.map(({ host, port }) => `${host}:${port}`),
      pids: [...servers.flatMap(({ pids }) => pids), ...(store?.pids ?? [])]
    }
  }

  const sides: Side[] = []
  for (const name of names) {
    const [{ mode }, checkout] = [SIDES[name], builtCheckoutOf(name)]
    const isGlobal = mode === 'xa' || mode === 'at'
    const own = isGlobal ? await startCoordinator(checkout) : mode === 'dbos' ? await startStore() : undefined
    const shop = await startShop(name, databases, { mode, checkout, coordinator: own?.addresses ?? [] })
    parts.push(shop)
    sides.push({ name, shop, coordinatorPids: own?.pids ?? [] })
  }
  return {
    databases,
    sides,
    async stop() {
      for (const part of parts.toReversed()) await part.stop()
    }
  }
}
