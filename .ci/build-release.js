// `npm run release`: builds the files of a release from a fresh clone of HEAD. It needs only git, tar and npm.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { NPM } from './npm.js'
import { disagreementsIn } from './release-checks.js'

const USAGE = `npm run release -- [options]
  --out FOLDER      where the files go; it must be new or empty (default: .release)
  --tag TAG         also check this tag, and the date in the changelog
  --repository URL  name this repository in both packages, as npm's provenance demands
  --image NAME      make this image the chart's default`

// Without COPYFILE_DISABLE, the tar of macOS adds `._` files, which Helm refuses.
const env = { ...process.env, TZ: 'UTC', COPYFILE_DISABLE: '1' }
const run = (cwd, command, ...args) =>
  execFileSync(command, args, { cwd, env, encoding: 'utf8', maxBuffer: 2 ** 26, stdio: ['ignore', 'pipe', 'inherit'] })
// The tar of Git Bash would take the drive of an absolute path for a host.
const tar = (cwd, flags, file, ...args) => run(cwd, 'tar', flags, relative(cwd, file), ...args)
// Standard output has only the paths of the files, for scripts.
const announce = (step) => console.error(`${step} ...`)
const readJson = (...path) => JSON.parse(readFileSync(join(...path), 'utf8'))

function check({ out, tag }) {
  const date = run('.', 'git', 'log', '-1', '--format=%cd', '--date=short-local').trim()
  const problems = disagreementsIn('.', { tag, date })
  if (run('.', 'git', 'status', '--porcelain', '--untracked-files=no')) problems.push('there are uncommitted changes')
  if (existsSync(out) && readdirSync(out).length > 0) problems.push(`the folder ${out} is not empty`)
  if (problems.length > 0) throw new Error(problems.join('\n'))
}

/** A packaged chart is an archive of its folder, so Helm need not be installed. */
function packChart(clone, work, file, image) {
  const chart = join(work, 'fastify-seata')
  renameSync(join(clone, 'examples/helm'), chart)
  const values = readFileSync(join(chart, 'values.yaml'), 'utf8')
  if (image)
    writeFileSync(join(chart, 'values.yaml'), values.replace(/#.*\n +repository: ""/, `repository: "${image}"`))
  tar(work, '-czf', file, 'fastify-seata')
}

/** Lists the dependencies of a package file in the versions of our lock file, and the libraries that it has built in. */
function sbomOf(clone, work, file) {
  const folder = mkdtempSync(join(work, 'sbom-'))
  tar(folder, '-xzf', file, '--strip-components=1')
  const manifest = { ...readJson(folder, 'package.json'), devDependencies: {}, scripts: {} }
  // An optional peer is the choice of the app.
  for (const name of Object.keys(manifest.peerDependenciesMeta ?? {})) delete manifest.peerDependencies[name]
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest))
  copyFileSync(join(clone, 'package-lock.json'), join(folder, 'package-lock.json'))
  run(folder, ...NPM, 'install', '--package-lock-only', '--omit-lockfile-registry-resolved', '--no-audit')
  const sbom = JSON.parse(run(folder, ...NPM, 'sbom', '--package-lock-only', '--sbom-format=cyclonedx'))
  sbom.metadata.component.name = manifest.name
  const licenses = join(folder, 'dist/THIRD-PARTY-LICENSES.txt')
  const builtIn = existsSync(licenses) ? readFileSync(licenses, 'utf8').matchAll(/^=== (\S+) (\S+)$/gm) : []
  const { dependsOn } = sbom.dependencies.find(({ ref }) => ref === sbom.metadata.component['bom-ref'])
  for (const [, name, version] of builtIn) {
    const ref = `${name}@${version}`
    if (sbom.components.some((one) => one['bom-ref'] === ref)) continue
    const { license: expression } = readJson(clone, 'node_modules', name, 'package.json')
    const purl = `pkg:npm/${ref.replace(/^@/, '%40')}`
    sbom.components.push({ 'bom-ref': ref, type: 'library', name, version, purl, licenses: [{ expression }] })
    dependsOn.push(ref)
  }
  return `${JSON.stringify(sbom, null, 2)}\n`
}

/** Returns the folder with the files. */
function build(work, { repository, image }) {
  const [clone, files] = [join(work, 'clone'), join(work, 'files')]
  mkdirSync(files)
  announce('Cloning the last commit')
  run('.', 'git', '-c', 'advice.detachedHead=false', 'clone', '--quiet', '.', clone)
  if (repository) run(clone, ...NPM, 'pkg', 'set', 'repository.type=git', `repository.url=git+${repository}`)
  announce('Installing the dependencies and building')
  run(clone, ...NPM, 'ci', '--no-audit')
  announce('Packing fastify-seata')
  run(clone, ...NPM, 'pack', '--pack-destination', files)
  announce('Packing fastify-seata-client')
  run(clone, ...NPM, 'run', 'pack:client', files)
  announce('Writing the SBOMs, the Helm chart and the checksums')
  for (const name of readdirSync(files))
    writeFileSync(join(files, name.replace(/tgz$/, 'cdx.json')), sbomOf(clone, work, join(files, name)))
  packChart(clone, work, join(files, `fastify-seata-chart-${readJson(clone, 'package.json').version}.tgz`), image)
  const sumOf = (name) =>
    createHash('sha256')
      .update(readFileSync(join(files, name)))
      .digest('hex')
  const lines = readdirSync(files)
    .sort()
    .map((name) => `${sumOf(name)}  ${name}\n`)
  writeFileSync(join(files, 'SHA256SUMS'), lines.join(''))
  return files
}

const work = mkdtempSync(join(tmpdir(), 'seata-release-'))
try {
  const text = { type: 'string' }
  const options = {
    out: { ...text, default: '.release' },
    tag: text,
    repository: text,
    image: text,
    help: { type: 'boolean' }
  }
  const { values } = parseArgs({ options })
  if (values.help) console.log(USAGE)
  else {
    check(values)
    const files = build(work, values)
    if (!existsSync(values.out)) mkdirSync(values.out, { recursive: true })
    for (const name of readdirSync(files)) {
      copyFileSync(join(files, name), join(values.out, name))
      console.log(resolve(values.out, name))
    }
  }
} catch (error) {
  console.error(`${error.stdout ?? ''}No release was built:\n${error.message}`)
  process.exitCode = 1
} finally {
  rmSync(work, { recursive: true, force: true })
}
