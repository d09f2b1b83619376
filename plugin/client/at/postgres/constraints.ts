// The query for the unique indexes and foreign keys of the tables with our trigger. Its result is a `Constraints`.
import { TRIGGER } from './describe.ts'

const isWatched = (relation: string) =>
  `EXISTS (SELECT FROM pg_trigger WHERE tgrelid = ${relation} AND tgname = '${TRIGGER}')`

const namesOf = (relation: string, numbers: string) => `ARRAY(
  SELECT attname FROM unnest(${numbers}) WITH ORDINALITY AS k (number, place) JOIN pg_attribute ON attrelid = ${relation} AND attnum = number ORDER BY place)`

const isLoose = (relation: string, numbers: string) => `EXISTS (
  SELECT FROM pg_attribute JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_collation o ON o.oid = attcollation
  WHERE attrelid = ${relation} AND attnum = ANY (${numbers}) AND (typname IN ('citext', 'bpchar') OR NOT collisdeterministic))`

const columnsOf = (relation: string, numbers: string, hasExpression = 'false') => `jsonb_build_object(
  'table', (SELECT CASE WHEN nspname = 'public' THEN '' ELSE nspname || '.' END || relname
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = coalesce(pg_partition_root(${relation}), ${relation})),
  'columns', ${namesOf(relation, numbers)}, 'isLoose', ${hasExpression} OR ${isLoose(relation, numbers)})`

/** The numbers of the columns in a stored expression. */
const usedBy = (expression: string) =>
  `ARRAY(SELECT DISTINCT found[1]::int2 FROM regexp_matches(${expression}::text, ':varattno ([0-9]+)', 'g') found ORDER BY 1)`

/**
 * Primary keys are left out, because the lock of a row already covers them, unless different texts can count as the
 * same key.
 */
export const CONSTRAINTS = `SELECT json_build_object(
  'uniques', ARRAY(
    SELECT DISTINCT ${columnsOf('indrelid', 'numbers', 'indexprs IS NOT NULL')} || jsonb_build_object('condition', ${namesOf('indrelid', usedBy('indpred'))})
    FROM pg_index, LATERAL (SELECT (indkey::int2[])[0:indnkeyatts - 1] || ${usedBy('indexprs')}) AS used (numbers)
    WHERE indisunique AND ${isWatched('indrelid')} AND (NOT indisprimary OR ${isLoose('indrelid', 'numbers')})),
  'foreignKeys', ARRAY(
    SELECT DISTINCT jsonb_build_object('child', ${columnsOf('conrelid', 'conkey')}, 'parent', ${columnsOf('confrelid', 'confkey')})
    FROM pg_constraint WHERE contype = 'f' AND conparentid = 0 AND ${isWatched('conrelid')} AND ${isWatched('confrelid')}))`
