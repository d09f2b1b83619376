// Asks a store on the network whether it would pass the check of a start, and writes nothing to it.
import type { Logger } from '../../../tc-core/base/logger.ts'
import { withoutLogin } from '../../../tc-core/base/secrets.ts'
import { storeKindOf } from '../../../tc-core/base/store-kinds.ts'
import { claimIn, lazySettings, ONLY_TOLD } from '../../../tc-core/storage/durability.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { invalid } from '../../system/invalid.ts'

/** A start waits for a store that does not answer, but a check does not (ms). */
const RETRY_MS = 1_000

/** Rejects with SEATA_OPTION_INVALID if one crash can rewind the store. One that cannot be asked gets a note. */
export async function checkStoreSettings(url: string, logger: Logger): Promise<void> {
  const claim = await claimIn(url)
  if (claim === null) return
  if (claim === 'no')
    return logger.info({}, 'durable=no accepts that one crash may rewind the store, so that was not checked')
  const lazy = await lazyIn(url).catch(({ message }: Error) => {
    logger.info({}, `it was not checked whether one crash can rewind the store: ${message}`)
    return []
  })
  const why = lazySettings(withoutLogin(url), lazy)
  if (why) throw invalid(`no transaction would begin, because ${why}`)
  if (claim === 'yes') logger.info({}, ONLY_TOLD)
}

async function lazyIn(url: string): Promise<readonly string[]> {
  const { name } = storeKindOf(url)!
  if (name === 'mysql' || name === 'postgres') {
    // Opening the store would create its table.
    const { withConnection } = await import('../../../tc-core/storage/sql/sql.ts')
    return (await withConnection(name, url, (connection) => connection.settings())).lazy
  }
  const storage = await openStorage(url, AbortSignal.timeout(RETRY_MS))
  const members = (await storage.members!()!.finally(() => storage.close())).flat()
  if (members.every(({ lazy }) => lazy === undefined)) throw new Error('no member has told its settings')
  return members.flatMap(({ lazy = [] }) => lazy)
}
