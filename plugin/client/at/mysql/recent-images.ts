// Reads the row images that the last statement has recorded. They stay in seata_images, because the commit needs them.
import { errnoOf, type Queryable, query, quoted, type Rows, textLiteral } from '../../databases/mysql-driver.ts'
import { TAKE } from './objects.ts'

const BATCH = 500
const TABLE_DENIED = 1142

/**
 * A plain read would fix the snapshot of the application's transaction too early, and a locking read of a range would
 * block the images of others. So it locks each image by its full key.
 */
export async function imagesBetween(
  connection: Queryable,
  id: string,
  database: string,
  after: number,
  last: number
): Promise<Rows> {
  const images: Rows = []
  try {
    for (let done = after; done < last; done += BATCH) {
      const places = Array.from({ length: Math.min(BATCH, last - done) }, (_, i) => done + i + 1)
      const sql = `SELECT signature, old_row, new_row FROM ${quoted(database)}.seata_images FORCE INDEX (PRIMARY)
        WHERE local_transaction = ${id} AND place IN (${places}) ORDER BY place LIMIT ${places.length} LOCK IN SHARE MODE`
      images.push(...(await query(connection, sql)))
    }
    return images
  } catch (error) {
    if (errnoOf(error) !== TABLE_DENIED) throw error
    return allImages(connection, id, database)
  }
}

/**
 * For a user who may not read seata_images, but only call the procedure. The procedure deletes the images, so a
 * savepoint brings them back.
 */
async function allImages(connection: Queryable, id: string, database: string): Promise<Rows> {
  await query(connection, 'SAVEPOINT seata_images')
  const [images] = await query<Rows[]>(connection, `CALL ${TAKE}(${id}, ${textLiteral(database)})`)
  await query(connection, 'ROLLBACK TO seata_images')
  await query(connection, `SET @seata_capture = _ascii'${id}'`)
  return images!
}
