// `npm run release`: what it refuses, and what users can do with its files.
import { cpSync, existsSync, globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import test from 'ava'
import manifest from '../../package.json' with { type: 'json' }
import { blocksOf, read } from '../docs/markdown.ts'
import { startApp } from '../support/app.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { RELEASES } from '../upgrade/released.ts'
import { gitUrl, ROOT, run } from './project.ts'

const { version } = manifest
const CLIENT_PAGE = 'plugin/client/README.md'
const repository = fileURLToPath((await gitUrl()).replace('git+', ''))
/** A file as it is at a release. */
const atRelease = (file: string) => read(file).replace(/^## Unreleased.*?(?=^## )/ms, '')
const release = (...args: string[]) => run(repository, 'npm', 'run', 'release', '--', ...args)

test('the changelog dates each release from 1.0 on by its commit', async (t) => {
  const headings: string[] = []
  for (const [released, commit] of Object.entries(RELEASES)) {
    if (released.startsWith('0.')) continue
    const date = new Date((await run(ROOT, 'git', 'log', '-1', '--format=%cI', commit)).stdout.trim())
    headings.push(`\n## ${released} (${date.toISOString().slice(0, 10)})\n`)
  }
  const missing = headings.filter((heading) => !read('docs/CHANGELOG.md').includes(heading))
  t.deepEqual(missing, [])
})

test.serial('a release is refused if versions or the changelog disagree', async (t) => {
  for (const [file, from, to, message] of [
    ['package-lock.json', version, '9.9.9', /package-lock.json has 9.9.9/],
    ['examples/helm/Chart.yaml', version, '9.9.9', /chart's version has 9.9.9/],
    ['examples/helm/Chart.yaml', /appVersion.*/, '', /appVersion has none/],
    ['docs/CHANGELOG.md', `## ${version}`, '## 9.9.9', /first section has 9.9.9/],
    ['docs/CHANGELOG.md', '\n## ', `\n## ${version}\n\n## `, /first section is empty/],
    ['docs/CHANGELOG.md', '\n## ', '\n## Unreleased\n\n## ', /first section has Unreleased/],
    ['docs/CHANGELOG.md', /## .*/, `## ${version} (2020-01-01)`, /needs the date of the commit/],
    ['LICENSE', 'a', 'b', /uncommitted changes/]
  ] as const) {
    writeFileSync(join(repository, file), atRelease(file).replace(from, to))
    await t.throwsAsync(release('--tag', `v${version}`), { message })
    writeFileSync(join(repository, file), read(file))
  }
  await t.throwsAsync(release('--tag', 'v9.9.9'), { message: /the tag is v9.9.9/ })
  await t.throwsAsync(release('--out', 'docs'), { message: /docs is not empty/ })
  t.false(existsSync(join(repository, '.release')))
})

for (const next of ['1.0.0', '1.0.0-rc.1'])
  test.serial(`the checks of a release accept the version ${next}`, async (t) => {
    const { stdout } = await run(repository, 'git', 'log', '-1', '--format=%cI')
    const heading = `## ${next} (${new Date(stdout.trim()).toISOString().slice(0, 10)})`
    t.teardown(async () => void (await run(repository, 'git', 'checkout', '.')))
    for (const file of ['package.json', 'package-lock.json', 'examples/helm/Chart.yaml'])
      writeFileSync(join(repository, file), read(file).replaceAll(version, next))
    writeFileSync(join(repository, 'docs/CHANGELOG.md'), atRelease('docs/CHANGELOG.md').replace(/^## .*/m, heading))
    // All problems are listed. This one comes last, and saves us the build.
    await t.throwsAsync(release('--tag', `v${next}`, '--out', 'docs'), {
      message: /was built:\n(there are uncommitted changes\n)?the folder docs is not empty/
    })
  })

longTest('the files of a release are complete, and their examples run', async (t) => {
  const out = temporaryDirectory(t)
  const json = (path: string) => JSON.parse(readFileSync(join(out, path), 'utf8'))
  await release('--out', out, '--image', 'example.com/tc', '--repository', 'https://example.com/tc.git')
  const [full, chart, client] = ['', '-chart', '-client'].map((kind) => `fastify-seata${kind}-${version}`)
  const files = [`${full}.cdx.json`, `${full}.tgz`, `${chart}.tgz`, `${client}.cdx.json`, `${client}.tgz`]
  t.deepEqual(readdirSync(out).sort(), ['SHA256SUMS', ...files])
  t.is((await run(out, 'sha256sum', '-c', 'SHA256SUMS')).stdout, files.map((file) => `${file}: OK\n`).join(''))
  const values = await run(out, 'tar', '-xzOf', `${chart}.tgz`, 'fastify-seata/values.yaml')
  t.regex(values.stdout, /^image:\n {2}repository: "example.com\/tc"$/m)

  const listed = (name?: string): string[] => json(`${name}.cdx.json`).components.map(({ name }: any) => name)
  t.deepEqual(listed(client), ['@opentelemetry/api', 'fastify-plugin'])
  for (const name of [...Object.keys(manifest.dependencies), 'lmdb', 'pino', 'preact'])
    t.true(listed(full).includes(name), name)
  t.false(listed(full).includes('ava'))

  writeFileSync(join(out, 'package.json'), '{ "type": "module" }')
  await run(out, 'npm', 'install', '--prefer-offline', '--no-audit', `./${full}.tgz`, `./${client}.tgz`)
  for (const name of ['fastify-seata', 'fastify-seata-client'])
    t.is(json(`node_modules/${name}/package.json`).repository.url, 'git+https://example.com/tc.git')
  const node = async (...args: string[]) => (await run(out, process.execPath, ...args)).stdout
  t.is(readFileSync(join(out, 'node_modules/fastify-seata-client/README.md'), 'utf8'), read(CLIENT_PAGE))
  const { port } = await startApp(t)
  writeFileSync(join(out, 'order.mjs'), blocksOf(CLIENT_PAGE, 'js')[0]!.replace('8091', String(port)))
  t.is(await node('order.mjs'), blocksOf(CLIENT_PAGE, 'text')[0]!)

  for (const name of ['fastify-seata', 'fastify-seata/client', 'fastify-seata-client']) {
    const program = `Object.defineProperty(process, 'version', { value: 'v20.20.0' }); import('${name}')`
    await t.throwsAsync(node('--eval', program), { message: /needs Node.js 26.10 or later, but this is v20.20.0/ })
  }

  cpSync(join(out, 'node_modules/fastify-seata/examples'), join(out, 'examples'), { recursive: true })
  for (const file of globSync(join(out, 'examples/**/*.{ts,js}')))
    for (const [, path] of readFileSync(file, 'utf8').matchAll(/'(\.\.?\/[^']+\.[jt]s)'/g))
      t.true(existsSync(join(dirname(file), path!)), `${file} needs ${path}`)
  t.regex(await node('examples/first-route/app.ts'), /200 thank you.*500 the payment failed/s)
})
