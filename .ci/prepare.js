// Builds dist/: the compiled sources, the libraries of the web console, and the commands' OpenTelemetry SDK.
// npm runs this before it packs the project, or installs it from a git URL.
import { spawnSync } from 'node:child_process'
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'

function compile() {
  const args = ['node_modules/typescript/bin/tsc', '-p', '.tsconfig.build.json']
  const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

/** Returns the files that it has copied. */
async function copyLibraries() {
  const { COPIES, installedAt, LIBRARIES } = await import('../dist/plugin/ui/libraries.js')
  for (const [library, name] of Object.entries(LIBRARIES)) cpSync(installedAt(library), join(COPIES, name))
  return Object.keys(LIBRARIES).map(installedAt)
}

/** Returns the files that it has bundled. */
async function bundleSdk() {
  const { metafile } = await build({
    entryPoints: ['plugin/telemetry/sdk.ts'],
    outdir: 'dist/plugin/telemetry',
    chunkNames: 'sdk/[hash]',
    external: Object.keys(JSON.parse(readFileSync('package.json', 'utf8')).dependencies),
    bundle: true,
    splitting: true,
    platform: 'node',
    format: 'esm',
    metafile: true
  })
  return Object.keys(metafile.inputs)
}

function writeLicenses(files) {
  const names = files.flatMap(
    (file) => /.*node_modules\/((@[^/]+\/)?[^/]+)/.exec(file.replaceAll('\\', '/'))?.[1] ?? []
  )
  const texts = [...new Set(names)].sort().map((name) => {
    const folder = join('node_modules', name)
    const read = (file) => readFileSync(join(folder, file), 'utf8')
    const license = readdirSync(folder).find((file) => /^license/i.test(file))
    return `=== ${name} ${JSON.parse(read('package.json')).version}\n\n${read(license)}`
  })
  writeFileSync('dist/THIRD-PARTY-LICENSES.txt', texts.join('\n'))
}

rmSync('dist', { recursive: true, force: true })
compile()
writeLicenses([...(await copyLibraries()), ...(await bundleSdk())])
