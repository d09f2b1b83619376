// The folder of `--kv etcd:DIR`: etcd's data, its log, and what the node remembers about its member.

import { createHash } from 'node:crypto'
import {
  accessSync,
  constants,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { join, resolve } from 'node:path'
import { SeataError } from '../../tc-core/base/errors.ts'
import { makePrivateDirectory, PRIVATE_FILE } from '../../tc-core/storage/common/directory.ts'
import { commandOf } from './process.ts'

/** Identifies a running process. Its command line may contain secrets, so only a hash of it is kept. */
async function identityOf(pid: number): Promise<string | null> {
  const command = await commandOf(pid)
  return command && createHash('sha256').update(command).digest('hex')
}

export interface Notes {
  /** The node that uses the folder. */
  readonly node?: { readonly pid: number; readonly identity: string | null } | undefined
  /** The process id of etcd, its arguments, and the folder to which their paths are relative. */
  readonly etcd?: { readonly pid: number; readonly args: readonly string[]; readonly cwd?: string } | undefined
  /** The ids of etcd's cluster and of this member in it. */
  readonly member?: { readonly cluster: string; readonly id: string } | undefined
  /** The id of the etcd cluster that this node has used, even as a spare node without a member. */
  readonly cluster?: string | undefined
  /** `host:port` of all members, so that the node also finds members that are not in `join`. */
  readonly clients?: readonly string[]
  /** The name that etcd required in certificates at its last start. */
  readonly certificateName?: string | undefined
  /** The data is from a backup, and no other member has a copy yet. */
  readonly isRestored?: boolean
  /**
   * True if `rescue` has made this the only member, and no node has run it since. `perhaps` means that the rescue was
   * interrupted.
   */
  readonly isRescued?: boolean | 'perhaps'
}

export class Folder {
  readonly path: string
  readonly log: string
  #notes: Notes

  private constructor(path: string) {
    this.path = path
    this.log = join(path, 'etcd.log')
    this.#notes = this.#read()
  }

  /** Rejects with SEATA_STORE_OPEN_FAILED if the folder cannot be used, or belongs to another running node. */
  static async open(directory: string): Promise<Folder> {
    const path = resolve(directory)
    try {
      makePrivateDirectory(path, ['node.json', 'etcd.log', 'etcd.log.1'])
      const folder = new Folder(path)
      if (await folder.isInUse())
        throw new Error(
          `the node with the process id ${folder.notes.node!.pid} uses this folder: give each node its own`
        )
      folder.note({ node: { pid: process.pid, identity: await identityOf(process.pid) } })
      return folder
    } catch (error) {
      throw new SeataError('SEATA_STORE_OPEN_FAILED', [`etcd:${path}`, (error as Error).message], error)
    }
  }

  /**
   * Reads the folder without changing it, for commands. Throws SEATA_STORE_OPEN_FAILED if the notes are unreadable, for
   * example because they belong to another user: the folder would otherwise seem unused.
   */
  static look(directory: string): Pick<Folder, 'notes' | 'hasData' | 'isInUse'> {
    try {
      accessSync(join(directory, 'node.json'), constants.R_OK)
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException
      if (code !== 'ENOENT') throw new SeataError('SEATA_STORE_OPEN_FAILED', [`etcd:${directory}`, message], error)
    }
    return new Folder(resolve(directory))
  }

  /** Whether another running process uses the folder. */
  async isInUse(): Promise<boolean> {
    const { node } = this.#notes
    // In a new container, the id of the earlier node may now be that of this process, or of one of its threads.
    if (!node?.identity || node.pid === process.pid || existsSync(`/proc/self/task/${node.pid}`)) return false
    return (await identityOf(node.pid)) === node.identity
  }

  get notes(): Notes {
    return this.#notes
  }

  /** Updates the notes. A failed write, as on a full disk, is ignored, because a member also starts without notes. */
  note(more: Notes): void {
    this.#notes = { ...this.#notes, ...more }
    try {
      const next = join(this.path, 'node.json.new')
      writeFileSync(next, JSON.stringify(this.#notes, null, 2), { mode: PRIVATE_FILE })
      renameSync(next, join(this.path, 'node.json'))
    } catch {}
  }

  #read(): Notes {
    try {
      return JSON.parse(readFileSync(join(this.path, 'node.json'), 'utf8')) as Notes
    } catch {
      return {}
    }
  }

  /** Whether etcd has a write-ahead log from which it can continue. */
  get hasData(): boolean {
    const wal = join(this.path, 'member', 'wal')
    return existsSync(wal) && readdirSync(wal).some((name) => name.endsWith('.wal'))
  }

  /**
   * Moves the data of a member that was removed out of the way. It cannot be used again, but only an operator may
   * delete it.
   */
  setAside(): void {
    const old = join(this.path, 'removed-member')
    rmSync(old, { recursive: true, force: true })
    renameSync(join(this.path, 'member'), old)
    // The notes about the node and the other members stay valid.
    this.note({ member: undefined, etcd: undefined, isRescued: false })
  }
}
