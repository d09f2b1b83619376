// Restate's server for the order benchmark: one node on loopback, without telemetry.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { freePort } from '../../support/ports.ts'
import { DATA, makeDir, started, stop } from '../servers.ts'

/** Its default of 24 is meant for more than two cores. */
const PARTITIONS = process.env.RESTATE_DEFAULT_NUM_PARTITIONS ?? 1

export interface Restate {
  readonly pid: number
  /** Resolves with the origin at which Restate takes the requests for this service. */
  deploy(origin: string): Promise<string>
  stop(): Promise<void>
}

export async function startRestate(): Promise<Restate> {
  const [ingress, admin] = [await freePort(), await freePort()]
  const settings = {
    BIND_IP: '127.0.0.1',
    ADVERTISED_HOST: '127.0.0.1',
    BIND_PORT: await freePort(),
    INGRESS__BIND_PORT: ingress,
    ADMIN__BIND_PORT: admin,
    LISTEN_MODE: 'tcp',
    DISABLE_TELEMETRY: true,
    LOG_FILTER: 'error',
    DEFAULT_NUM_PARTITIONS: PARTITIONS
  }
  const env = Object.fromEntries(Object.entries(settings).map(([name, value]) => [`RESTATE_${name}`, String(value)]))
  const program = `node_modules/@restatedev/restate-server-${process.platform}-${process.arch}/bin/restate-server`
  const cwd = makeDir(DATA, 'restate')
  const child = spawn(join(process.env.RESTATE!, program), { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] })
  started.add(child.pid!)
  const post = (url: string, body: object) =>
    fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }).then(
      ({ ok }) => ok,
      () => false
    )
  return {
    pid: child.pid!,
    async deploy(uri) {
      const origin = `http://127.0.0.1:${ingress}`
      await eventually(() => post(`http://127.0.0.1:${admin}/deployments`, { uri }), 'the deployment at Restate')
      await eventually(() => post(`${origin}/shop/mail`, {}), 'the first call through Restate')
      return origin
    },
    stop: () => stop(child, 'SIGKILL')
  }
}
