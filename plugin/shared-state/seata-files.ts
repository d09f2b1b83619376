// What the folder of a Seata server in file mode tells about its transactions. No file is changed.
import { createReadStream, existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { isFolder } from '../config/seata/locations.ts'

/**
 * A record begins with the id of its transaction and that of its branch, and ends with a byte for its kind. These kinds
 * matter here.
 */
const [GLOBAL_REMOVE, BRANCH_ADD, BRANCH_REMOVE] = [3, 4, 6]
const SHORTEST_RECORD = 17
/** A longer record means that the rest of the file is damaged. */
const LONGEST_RECORD = 8 * 1024 * 1024

/**
 * Finds Seata's newest log file. Later versions of Seata use a subfolder for their port, and leave the file of earlier
 * versions behind.
 */
export function seataLogIn(folder: string): string | undefined {
  const subfolders = isFolder(folder) ? readdirSync(folder) : []
  const files = ['', ...subfolders].map((name) => join(folder, name, 'root.data')).filter(existsSync)
  return files.sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs)[0]
}

/** The ids of the transactions that still have branches. */
export async function unfinishedIn(log: string): Promise<bigint[]> {
  const branches = new Map<bigint, Set<bigint>>()
  for (const file of [`${log}.1`, log].filter(existsSync))
    for await (const record of recordsIn(file)) {
      const [id, branch, kind] = [record.readBigInt64BE(0), record.readBigInt64BE(8), record.at(-1)]
      if (kind === BRANCH_ADD) branches.getOrInsert(id, new Set()).add(branch)
      if (kind === BRANCH_REMOVE) branches.get(id)?.delete(branch)
      if (kind === GLOBAL_REMOVE || branches.get(id)?.size === 0) branches.delete(id)
    }
  return [...branches.keys()]
}

async function* recordsIn(file: string): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0)
  for await (const chunk of createReadStream(file)) {
    rest = Buffer.concat([rest, chunk])
    while (rest.length >= 4) {
      const length = rest.readInt32BE()
      if (length < SHORTEST_RECORD || length > LONGEST_RECORD) return
      if (rest.length < 4 + length) break
      yield rest.subarray(4, 4 + length)
      rest = rest.subarray(4 + length)
    }
  }
}
