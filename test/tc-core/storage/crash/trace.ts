// Records with strace what a process does to the files of its store, and replays it on a simulated disk that loses power.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { random } from '../../core/random.ts'
import type { Disk } from './disk.ts'
import { Acknowledged } from './records.ts'

/** One step of thread `by`. Paths are relative to the recorded directory. */
export type Step =
  | { readonly kind: 'folder'; readonly path: string }
  | { readonly kind: 'create'; readonly path: string }
  | { readonly kind: 'remove'; readonly path: string }
  | { readonly kind: 'write'; readonly path: string; readonly at: number; readonly bytes: Buffer }
  | { readonly kind: 'append'; readonly path: string; readonly bytes: Buffer; readonly isThrough: boolean }
  /** The previous write went to a file whose writes are flushed at once. */
  | { readonly kind: 'through'; readonly path: string; readonly at: number; readonly length: number }
  | { readonly kind: 'truncate'; readonly path: string; readonly size: number }
  | { readonly kind: 'flush'; readonly path: string; readonly by: number }
  | { readonly kind: 'flushed'; readonly path: string; readonly by: number; readonly isDone: boolean }
  /** The process reports an acknowledged write. */
  | { readonly kind: 'say'; readonly line: string }

const CALLS =
  'openat,mkdir,mkdirat,unlink,unlinkat,lseek,write,writev,pwrite64,pwritev,ftruncate,fsync,fdatasync,rename,renameat,renameat2'
const SAID = 'acknowledged'
/** Files that are recreated by the first process that opens the store. */
const VOLATILE = /-shm$|lock\.mdb$/

export function canTrace(): boolean {
  return spawnSync('strace', ['-o', '/dev/null', 'true']).status === 0
}

/** The fault in the recording with this seed, as an argument for strace; null: none. */
export function failureOf(scheme: string, seed: number): string | null {
  const r = random(seed)
  if (r.next() < 0.2) return null
  const call = scheme === 'sqlite' ? r.pick(['fsync', 'fdatasync', 'fsync,fdatasync']) : 'fdatasync'
  return `${call}:error=EIO:when=${5 + r.below(30)}${r.pick(['', '+7', '+31'])}`
}

/** Runs writer.ts twice on a new store of this scheme. `inject` is the fault, as an argument for strace. */
export function record(scheme: string, records: number, seed: number, inject: string | null): Step[] {
  const folder = mkdtempSync(join(tmpdir(), 'seata-crash-'))
  try {
    const said = join(folder, SAID)
    writeFileSync(said, '')
    const writer = [join(import.meta.dirname, 'writer.ts'), `${scheme}:${join(folder, 'above', 'store')}`, said]
    const twice = ['sh', '-c', '"$@"; "$@"', 'sh', process.execPath, ...writer, String(records), String(seed)]
    const { steps, stderr } = trace(twice, folder, inject)
    const wrote = new Acknowledged(readFileSync(said, 'utf8')).next
    if (wrote < 2 * records) throw new Error(`the writers ended after ${wrote} records: ${stderr}`)
    return steps
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Runs a command, and returns what it has done to the files in `folder`. */
export function trace(command: readonly string[], folder: string, inject: string | null = null) {
  const file = join(folder, 'trace')
  const options = ['-f', '--seccomp-bpf', '-y', '-xx', '-s', '2000000', '-e', `trace=${CALLS}`, '-o', file]
  const { stderr } = spawnSync('strace', [...options, ...(inject ? ['-e', `inject=${inject}`] : []), ...command], {
    encoding: 'utf8'
  })
  const steps = stepsIn(readFileSync(file, 'latin1'), folder)
  rmSync(file)
  return { steps, stderr }
}

const bytesIn = (text: string) => Buffer.from(text.replaceAll('\\x', ''), 'hex')

function stepsIn(trace: string, folder: string): Step[] {
  const steps: Step[] = []
  /** Calls that were interrupted in the output by another thread, by thread. */
  const begun = new Map<number, string>()
  const positions = new Map<string, number>()
  /** File descriptors whose writes are flushed at once. */
  const through = new Set<string>()
  const appending = new Set<string>()
  const within = (hex: string | undefined) => {
    const path = hex === undefined ? '' : bytesIn(hex).toString()
    return path.startsWith(folder) && !VOLATILE.test(path) ? path.slice(folder.length) : null
  }
  for (const line of trace.split('\n')) {
    const [, thread, text] = /^(\d+) +(.*)$/s.exec(line) ?? []
    if (!thread || !text) continue
    const by = Number(thread)
    const isFlush = /^f(?:data)?sync\(/.test(text)
    const flushed = isFlush ? within(/^\w+\(\d+<([^>]*)>/.exec(text)?.[1]) : null
    if (flushed !== null) steps.push({ kind: 'flush', path: flushed, by })
    if (text.endsWith('<unfinished ...>')) {
      begun.set(by, text.slice(0, -'<unfinished ...>'.length))
      continue
    }
    const resumed = /^<\.\.\. \w+ resumed>(.*)$/s.exec(text)
    const whole = resumed ? (begun.get(by) ?? '') + resumed[1] : text
    begun.delete(by)
    const [, call, args, result] = /^(\w+)\((.*)\) += (-?\d+)/s.exec(whole) ?? []
    if (!call || args === undefined) continue
    step(call, args, Number(result), by)
  }
  return steps

  function step(call: string, args: string, result: number, by: number): void {
    const strings = [...args.matchAll(/"([^"]*)"/g)].map(([, hex]) => hex!)
    const fd = /^(\d+)<([^>]*)>/.exec(args)
    const path = within(fd?.[2])
    if (call === 'fsync' || call === 'fdatasync') {
      if (path !== null) steps.push({ kind: 'flushed', path, by, isDone: result === 0 })
      return
    }
    if (result < 0) return
    if (!fd) {
      const named = within(strings[0])
      if (named === null) return
      if (call.startsWith('mkdir')) steps.push({ kind: 'folder', path: named })
      else if (call.startsWith('unlink')) steps.push({ kind: 'remove', path: named })
      else if (call.startsWith('rename')) throw new Error('a file is renamed: the disk does not know that yet')
      else {
        if (/O_D?SYNC/.test(args)) through.add(String(result))
        else through.delete(String(result))
        if (/O_APPEND/.test(args)) appending.add(String(result))
        else appending.delete(String(result))
        if (/O_CREAT/.test(args)) steps.push({ kind: 'create', path: named })
      }
      return
    }
    if (path === null) return
    const numbers = args.split(', ').slice(1).map(Number)
    if (call === 'lseek') positions.set(fd[1]!, result)
    else if (call === 'ftruncate') steps.push({ kind: 'truncate', path, size: numbers[0]! })
    else {
      const bytes = Buffer.concat(strings.map(bytesIn)).subarray(0, result)
      if (path === `/${SAID}`) return void steps.push({ kind: 'say', line: bytes.toString().trim() })
      if (appending.has(fd[1]!)) return void steps.push({ kind: 'append', path, bytes, isThrough: through.has(fd[1]!) })
      const at = call.startsWith('p') ? numbers.at(-1)! : (positions.get(fd[1]!) ?? 0)
      if (!call.startsWith('p')) positions.set(fd[1]!, at + result)
      steps.push({ kind: 'write', path, at, bytes })
      if (through.has(fd[1]!)) steps.push({ kind: 'through', path, at, length: result })
    }
  }
}

export function play(step: Exclude<Step, { kind: 'say' }>, disk: Disk): void {
  if (step.kind === 'folder') disk.makeFolder(step.path)
  else if (step.kind === 'create') disk.create(step.path)
  else if (step.kind === 'remove') disk.remove(step.path)
  else if (step.kind === 'write') disk.write(step.path, step.at, step.bytes)
  else if (step.kind === 'append') disk.append(step.path, step.bytes, step.isThrough)
  else if (step.kind === 'through') disk.writeThrough(step.path, step.at, step.length)
  else if (step.kind === 'truncate') disk.truncate(step.path, step.size)
  else if (step.kind === 'flush') disk.beginFlush(step.by, step.path)
  else disk.endFlush(step.by, step.path, step.isDone)
}
