// A packer of the history without the thread pool, which would finish at times that no seed determines.
import { deflateSync, inflateSync } from 'node:zlib'
import { LEVEL, type Packer } from '../../tc-core/history/packer.ts'

export const syncPacker: Packer = {
  pack: async (bytes) => deflateSync(bytes, { level: LEVEL }),
  unpack: async (bytes, max) => inflateSync(bytes, { maxOutputLength: max })
}
