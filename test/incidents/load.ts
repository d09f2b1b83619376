// Loads the product with the stand-ins in place. Everything that uses the product must be imported after this has run.
import { globSync } from 'node:fs'
import { createRequire, registerHooks } from 'node:module'

const ROOT = new URL('../../', import.meta.url)
const REPLACED: Readonly<Record<string, string | undefined>> = {
  'tc-core/base/http-client.ts': 'httpRequest',
  'tc-core/base/open-socket.ts': 'openTcp',
  'tc-core/storage/open.ts': 'openStorage',
  'tc-core/node/warm-up.ts': 'warmUp',
  'plugin/tunnels/tunnels.ts': 'Tunnels'
}
/** Servers load these when they need them, and virtual time would run away meanwhile. */
const LATE = [
  'plugin/{server,backend,alerts,discovery,commands/operate,commands/backup,security,security/tls}/*.ts',
  'gateway/discovery/registry/*.ts',
  'plugin/admin/{gateway-api,cluster/node-proxy}.ts',
  'plugin/telemetry/metrics-page.ts',
  'plugin/ui/routes.ts'
]

export async function loadProduct(): Promise<void> {
  const standIns = import.meta.resolve('./stand-ins.ts')
  registerHooks({
    resolve(specifier, context, next) {
      const found = next(specifier, context)
      const name = REPLACED[found.url.slice(ROOT.href.length)]
      if (!name) return found
      const source = `export * from '${found.url}?real'; export { ${name} } from '${standIns}'`
      return { url: `data:text/javascript,${encodeURIComponent(source)}` }
    }
  })
  // These measure the real process, and can never be stopped.
  createRequire(import.meta.url)('@prometheus-io/client').collectDefaultMetrics = () => {}
  for (const file of globSync(LATE, { cwd: ROOT })) await import(new URL(file, ROOT).href)
}
