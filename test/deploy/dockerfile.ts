// Carries out a Dockerfile without Docker. Each stage is an empty folder, and the programs of this machine stand in for its base image.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join, posix, relative } from 'node:path'
import { findEtcd } from '../kv/etcd.ts'

export interface Image {
  readonly root: string
  /** The working directory, as a path in the image. */
  workdir: string
  readonly env: Record<string, string>
  entrypoint: string[]
  command: string[]
}

/** Only Node.js and the system's programs: nothing of this checkout. */
const BASE_PATH = [dirname(process.execPath), '/usr/local/bin', '/usr/bin', '/bin', dirname(findNpm())].join(':')

function findNpm(): string {
  return execFileSync('sh', ['-c', 'command -v npm'], { encoding: 'utf8' }).trim()
}

/** Returns the last stage. Throws if a step fails, or has an instruction that is not known here. */
export function build(dockerfile: string, context: string, folder: string): Image {
  const ignored = new Set(readFileSync(`${dockerfile}.dockerignore`, 'utf8').split('\n').filter(Boolean))
  const lines = readFileSync(dockerfile, 'utf8').replaceAll('\\\n', '').split('\n')
  const stages = new Map<string, Image>()
  let image!: Image
  for (const line of lines.filter((line) => line !== '' && !line.startsWith('#'))) {
    const [instruction, ...words] = line.split(/ +/)
    const rest = words.join(' ')
    if (instruction === 'FROM') {
      const root = join(folder, `stage${stages.size}`)
      image = stages.get(words[0]!) ?? { root, workdir: '/', env: { PATH: BASE_PATH }, entrypoint: [], command: [] }
      if (words[0] !== '$ETCD_IMAGE') stages.set(words[2] ?? root, image)
    } else if (instruction === 'WORKDIR') mkdirSync(pathIn(image, (image.workdir = rest)), { recursive: true })
    else if (instruction === 'RUN') {
      // Alpine's packages count as a part of the base image.
      if (words[0] === 'apk') continue
      const env = { ...withoutNpmScript(process.env), ...image.env }
      execFileSync('sh', ['-c', rest], { cwd: pathIn(image, '.'), env, stdio: 'pipe' })
    } else if (instruction === 'COPY') {
      const from = /^--from=(.*)/.exec(words[0]!)?.[1]
      const target = words.at(-1)!
      for (const source of words.slice(from ? 1 : 0, -1)) {
        const path = from ? sourceIn(stages.get(from), source) : join(context, source)
        const isIntoFolder = target.endsWith('/') && statSync(path).isFile()
        const filter = (file: string) => from !== undefined || !ignored.has(relative(context, file))
        const to = pathIn(image, isIntoFolder ? target + basename(path) : target)
        cpSync(path, to, { recursive: true, verbatimSymlinks: true, filter })
      }
    } else if (instruction === 'ENV') {
      for (const [name, value] of words.map((word) => word.split('=') as [string, string]))
        image.env[name] = value.replace(/^\//, `${image.root}/`).replace(/\$(\w+)/g, (_, other) => image.env[other]!)
    } else if (instruction === 'ENTRYPOINT') image.entrypoint = JSON.parse(rest)
    else if (instruction === 'CMD') image.command = JSON.parse(rest)
    else if (!['USER', 'EXPOSE', 'VOLUME', 'ARG'].includes(instruction!)) throw new Error(`cannot carry out: ${line}`)
  }
  return image
}

export function pathIn({ root, workdir }: Image, path: string): string {
  return join(root, posix.resolve(workdir, path))
}

function sourceIn(stage: Image | undefined, path: string): string {
  if (stage) return pathIn(stage, path)
  if (basename(path) === 'etcdctl') return join(dirname(findEtcd()), 'etcdctl')
  if (basename(path) !== 'etcd') throw new Error(`nothing stands in for ${path} of another image`)
  return findEtcd()
}

/** `npm run` passes this checkout's path and .npmrc on in variables, which another npm would follow. */
function withoutNpmScript(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const ofScript = /^npm_(package_|lifecycle_|config_(local_prefix|include)$)/
  return Object.fromEntries(Object.entries(env).filter(([name]) => !ofScript.test(name)))
}
