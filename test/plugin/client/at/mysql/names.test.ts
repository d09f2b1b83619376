// Which names in a statement count as written.
import test from 'ava'
import { namesIn } from '../../../../../plugin/client/at/mysql/names.ts'

test('a table counts as written wherever a statement could write it', (t) => {
  const statements = [
    'insert IGNORE T(a) VALUES (1)',
    'REPLACE INTO `t` SET a = 1',
    'UPDATE a JOIN (SELECT CAST(1 AS CHAR CHARACTER SET ascii)) b JOIN "t" SET a.n = 1',
    'UPDATE shop.set, t SET n = 1',
    'DELETE x FROM (SELECT 1 FROM a WHERE 1) a, t AS x WHERE 1',
    'WITH a AS (SELECT 1) DELETE FROM t',
    "SELECT ';', '\\''; DELETE FROM t",
    'SELECT "\\" \'"; DELETE FROM t WHERE a = \'\'',
    '--\nDELETE FROM t',
    'DELETE FROM .t',
    '/*!999999 SELECT */ DELETE FROM t',
    '/*!50000 DELETE FROM t */',
    "LOAD DATA LOCAL INFILE 'a' INTO TABLE t",
    'BEGIN IF 1 THEN UPDATE t SET n = 1; END IF; END'
  ]
  for (const sql of statements) t.true(namesIn(sql).targets.has('t'), sql)
  t.true(namesIn('DELETE FROM `Other` . `a``b`').targets.has('other.a`b'))
})

test('a table that is only read, or is in a text or comment, does not', (t) => {
  const statements = [
    '(SELECT * FROM t FOR UPDATE)',
    'INSERT INTO a SELECT * FROM t',
    'UPDATE a SET t = (SELECT 1 FROM t)',
    'DELETE FROM a WHERE id IN (SELECT id FROM t)',
    'WITH b AS (SELECT * FROM t) UPDATE a, b SET n = 1',
    "DO 't' /* t */ -- t\n# t"
  ]
  for (const sql of statements) t.false(namesIn(sql).targets.has('t'), sql)
})

test('EXECUTE is dynamic as a statement, but not as a column', (t) => {
  for (const sql of [
    'EXECUTE one',
    'DECLARE EXIT HANDLER FOR 1062 EXECUTE one',
    'CALL sys.execute_prepared_stmt(@a)',
    'IF 1 THEN EXECUTE IMMEDIATE @a; END IF',
    'SET STATEMENT a = 1 FOR EXECUTE one'
  ])
    t.true(namesIn(sql).forms.has('EXECUTE'), sql)
  t.false(namesIn('SELECT execute FROM t').forms.has('EXECUTE'))
})
