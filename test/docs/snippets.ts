// Says which tests run the code blocks of each page, and which commands they leave out.

const GUIDES = 'test/docs/guides.process.ts'
const WITH_STORES = 'test/docs/guides.kv.ts'
const FIRST_MINUTE = 'test/docs/first-minute.process.ts'

/** The tests that read each page. A translation has the same code as its original. */
export const TESTS_OF: Readonly<Record<string, readonly string[]>> = {
  'README.md': ['test/docs/gateway.kv.ts', 'test/ui/demo.ui.ts'],
  'docs/concepts/deployments.md': [FIRST_MINUTE, 'test/kv/peers.kv.ts'],
  'docs/guides/operate/access.md': [GUIDES],
  'docs/guides/operate/backup.md': [WITH_STORES, 'test/kv/database-copy.kv.ts'],
  'docs/guides/operate/hot-rows.md': ['test/docs/hot-rows.kv.ts'],
  'docs/guides/operate/cluster.md': [WITH_STORES],
  'docs/reference/http-api.md': [GUIDES, 'test/plugin/alerts/webhook.test.ts'],
  'docs/guides/http-participants.md': [GUIDES, 'test/plugin/client/branches/page-cases.ts'],
  'docs/reference/stores.md': [WITH_STORES],
  'docs/guides/java/migration.md': ['test/java/migration.java.ts'],
  'docs/guides/node/orms.md': ['test/plugin/client/at/orms/orms.ts'],
  'docs/guides/node/queues.md': ['test/plugin/client/xa/queue-cases.ts'],
  'docs/guides/node/xa.md': ['test/plugin/client/xa/setup-cases.ts'],
  'docs/reference/at.md': ['test/plugin/client/at/identity-cases.ts'],
  'docs/reference/xa.md': ['test/plugin/client/xa/recovery-cases.ts'],
  'docs/guides/node/tcc.md': ['test/plugin/client/branches/page-cases.ts'],
  'docs/tutorials/checkout.md': ['test/plugin/client/shop/shop-cases.ts'],
  'docs/guides/node/messages.md': [
    'test/plugin/client/branches/checkout-cases.ts',
    'test/plugin/client/outbox/kit-cases.ts'
  ],
  'docs/guides/node/testing.md': [
    'test/plugin/client/libraries/frameworks.kv.ts',
    'test/docs/node-testing.process.ts',
    'test/plugin/client/xa/testing-cases.ts'
  ],
  'docs/guides/node/frameworks.md': ['test/plugin/client/libraries/frameworks.kv.ts'],
  'docs/guides/node/routes.md': ['test/docs/node-routes.process.ts'],
  'docs/guides/operate/on-call.md': [GUIDES, WITH_STORES],
  'docs/reference/alerts.md': [GUIDES],
  'docs/reference/processes.md': [GUIDES],
  'docs/guides/node/plugin.md': ['test/docs/plugin-page.process.ts'],
  'docs/guides/operate/production.md': [WITH_STORES],
  'docs/tutorials/gateway.md': ['test/docs/gateway.kv.ts'],
  'docs/tutorials/install.md': [FIRST_MINUTE, '.ci/first-program.js'],
  'docs/tutorials/java.md': [FIRST_MINUTE],
  'docs/guides/java/registries.md': [WITH_STORES],
  'docs/guides/java/connect.md': ['test/java/sql-parser.java.ts'],
  'docs/guides/java/grpc.md': ['test/docs/grpc.kv.ts'],
  'docs/guides/operate/security.md': ['test/java/security.java.ts', 'test/interop/tunnel.ts'],
  'docs/guides/java/tracing.md': ['test/java/trace-hook.java.ts'],
  'docs/guides/operate/tracing.md': [GUIDES],
  'docs/guides/operate/upgrading.md': [GUIDES],
  'docs/reference/migration-tools.md': ['test/upgrade/client.upgrade.ts'],
  'docs/tutorials/node.md': [FIRST_MINUTE]
}

/** Lines that no test takes from their page, and the test that comes closest. */
export const ELSEWHERE: readonly (readonly [start: RegExp, test: string])[] = [
  [/^npm (ci|test)$/, '.ci/run'],
  [/^npm run release$/, 'test/package/release.upgrade.ts'],
  [/^npm install --global/, 'test/upgrade/package.upgrade.ts'],
  [/^npm install git\+/, 'test/package/install.upgrade.ts'],
  [/^npm install \.\/fastify-seata-/, 'test/upgrade/package.upgrade.ts'],
  [/^cd examples\/first-transaction/, 'test/interop/example.ts'],
  [/^npm run demo:cluster$/, 'test/kv/example-cluster.kv.ts'],
  [/^node examples\/automation\//, 'test/kv/automation-example.kv.ts'],
  [/^node examples\/shop\//, 'test/java/shop.java.ts'],
  [/^node transfers.ts/, 'test/traces/jaeger.traces.ts'],
  [/^helm (install|upgrade)/, 'test/deploy/api-server.kv.ts'],
  // The settings of Seata's clients, which get them as properties there.
  [/^seata:$/, 'test/interop/java-client.ts'],
  // These need Docker, or change the machine.
  [/^docker (build|push)/, 'test/containers/image.containers.ts'],
  [/^kubectl/, 'test/deploy/helm.kv.ts'],
  [/^docker compose/, 'test/containers/examples.containers.ts'],
  [/^(useradd|chown|chmod|cp .*examples\/systemd|ln -sf|systemctl)/, 'test/deploy/systemd.kv.ts']
]

export const isElsewhere = (line: string) => ELSEWHERE.some(([start]) => start.test(line))
