// Finds rows without their parent: after an undo with triggers turned off, and in an old snapshot.
import { type NetChange, valuesOf } from '../common/changes.ts'
import { cannotUndo } from '../common/engine.ts'
import { type PgClient, select, selectJson } from './images.ts'
import { quoted, valueAt, valuesIn } from './undo-statement.ts'

interface Side {
  /** The name in images: that of the root, for a partition. */
  readonly root: string
  /** For a FROM clause. */
  readonly from: string
  /** FOR KEY SHARE needs the privilege UPDATE. */
  readonly mayLock: boolean
  readonly columns: readonly string[]
  readonly types: readonly string[]
}

const side = (relation: string, columns: string) => `(
  SELECT json_build_object(
    'root', seata.describe(${relation}) ->> 'name',
    'from', (SELECT CASE WHEN relkind = 'p' THEN '' ELSE 'ONLY ' END || oid::regclass FROM pg_class WHERE oid = ${relation}),
    'mayLock', has_any_column_privilege(${relation}, 'UPDATE'),
    'columns', json_agg(attname ORDER BY place), 'types', json_agg(format_type(atttypid, atttypmod) ORDER BY place))
  FROM unnest(${columns}) WITH ORDINALITY AS k (number, place) JOIN pg_attribute ON attrelid = ${relation} AND attnum = number)`

const foreignKeys = (
  condition: string
) => `SELECT json_agg(json_build_object('name', conname, 'child', ${side('conrelid', 'conkey')}, 'parent', ${side('confrelid', 'confkey')}))
  FROM pg_constraint WHERE contype = 'f' AND conparentid = 0 AND ${condition} AND EXISTS (
    SELECT FROM json_array_elements_text($1) root
    WHERE root::regclass IN (conrelid, confrelid, pg_partition_root(conrelid), pg_partition_root(confrelid)))`

/**
 * The values of these columns that only one version of the rows has, each as a JSON array. A key with a null refers to
 * nothing.
 */
function onlyIn(version: 'before' | 'after', changes: readonly NetChange[] = [], columns: readonly string[]): string[] {
  const valuesAt = (version: 'before' | 'after') => {
    const lists = changes.map((change) => valuesOf(change[version] ?? {}, columns))
    return new Set(lists.filter((list) => !list.includes(null)).map((list) => JSON.stringify(list)))
  }
  const others = valuesAt(version === 'before' ? 'after' : 'before')
  return [...valuesAt(version)].filter((list) => !others.has(list))
}

/**
 * Rejects with SEATA_CANNOT_UNDO if the undo has left a row without its parent: either a restored row, or a row of
 * another writer.
 */
export async function checkForeignKeys(client: PgClient, undone: readonly NetChange[]): Promise<void> {
  const byTable = Map.groupBy(undone, ({ table }) => table)
  const orphan = await findOrphan(client, [...byTable.keys()], 'true', (child, parent) => [
    ...onlyIn('before', byTable.get(child.root), child.columns),
    ...onlyIn('after', byTable.get(parent.root), parent.columns)
  ])
  if (orphan)
    throw cannotUndo(orphan.table, `the foreign key ${orphan.name} would have no parent row for ${orphan.key}`)
}

/**
 * Whether the snapshot shows children of the parents that these changes have removed. PostgreSQL checks foreign keys
 * against the newest rows, so another transaction has removed these children since the snapshot was taken.
 */
export async function showsOrphans(client: PgClient, changes: readonly NetChange[]): Promise<boolean> {
  const byTable = Map.groupBy(changes, ({ table }) => table)
  const isCheckable =
    "NOT condeferrable AND has_table_privilege(conrelid, 'SELECT') AND has_table_privilege(confrelid, 'SELECT')"
  const removed = (_: Side, parent: Side): string[] => onlyIn('before', byTable.get(parent.root), parent.columns)
  return (await findOrphan(client, [...byTable.keys()], isCheckable, removed)) !== undefined
}

/**
 * @param condition selects among the foreign keys of the tables, in `pg_constraint`
 * @param suspectsOf the values of a foreign key that may lack their parent
 */
async function findOrphan(
  client: PgClient,
  tables: readonly string[],
  condition: string,
  suspectsOf: (child: Side, parent: Side) => string[]
): Promise<{ name: string; table: string; key: unknown } | undefined> {
  type ForeignKeys = { name: string; child: Side; parent: Side }[] | null
  const keys = await selectJson<ForeignKeys>(client, foreignKeys(condition), [JSON.stringify(tables)])
  for (const { name, child, parent } of keys ?? []) {
    const suspects = suspectsOf(child, parent)
    if (suspects.length === 0) continue
    const rowsOf = ({ from, columns }: Side) =>
      `SELECT FROM ${from} AS found WHERE ${columns.map((column, i) => `found.${quoted(column)} = ${valueAt(i, parent.types[i]!)}`).join(' AND ')}`
    // As in PostgreSQL's own check, the lock keeps the parent until the commit.
    const orphans = `SELECT given.list::text FROM ${valuesIn(1)}
      WHERE CASE WHEN EXISTS (${rowsOf(parent)} ${parent.mayLock ? 'FOR KEY SHARE' : ''}) THEN false ELSE EXISTS (${rowsOf(child)}) END LIMIT 1`
    const [orphan] = await select(client, orphans, [`[${suspects}]`])
    if (orphan) return { name, table: child.root, key: orphan[0] }
  }
  return undefined
}
