// The schema of the generated requests, and the ways in which SQL and ORMs spell the same work.
import type { Dialect } from '../../../../plugin/client/databases/database.ts'

export type Query = string | readonly [sql: string, ...values: unknown[]]

interface Spellings {
  readonly schema: readonly string[]
  /** Each adds 1 to the counter, and so locks its row. */
  readonly raise: readonly string[]
  readonly lock: readonly string[]
  /** The sum of all accounts, which is 0 between transfers. */
  readonly sum: readonly string[]
  readonly setLocal: (tenant: string) => readonly Query[]
  readonly setSession: (tenant: string) => readonly Query[]
  readonly reset: readonly Query[]
  readonly tenant: readonly string[]
  /** Settings of the database itself, which affect even statements that do not ask for them. */
  readonly builtIn: readonly (readonly [set: Query, reset: string, shows: string])[]
  readonly lastId: readonly string[]
  readonly audit: (id: number) => readonly string[]
  /** Both name a product by its key. */
  readonly lookUp: (id: number) => readonly Query[]
  readonly sell: (id: number) => readonly Query[]
  readonly beginSnapshot: string
  readonly rows: string
  readonly failingRows: string
}

const SCHEMA = [
  'CREATE TABLE counter (id INT PRIMARY KEY, n INT)',
  'CREATE TABLE account (id INT PRIMARY KEY, balance INT)',
  'CREATE TABLE audit (id INT PRIMARY KEY, counter VARCHAR(50))',
  'CREATE TABLE orders (id SERIAL PRIMARY KEY, mark INT)',
  'CREATE TABLE product (id INT PRIMARY KEY, sold INT)',
  'CREATE TABLE customer (id INT PRIMARY KEY, name VARCHAR(50))',
  ...['ticket', 'single', 'imported', 'claim'].map((name) => `CREATE TABLE ${name} (id INT UNIQUE)`),
  'CREATE VIEW numbering AS SELECT * FROM counter',
  'CREATE VIEW total AS SELECT SUM(balance) AS amount FROM account',
  'INSERT INTO counter VALUES (1, 0)',
  'INSERT INTO account VALUES (1, 0), (2, 0)',
  'INSERT INTO product VALUES (1, 0), (2, 0), (3, 0)',
  "INSERT INTO customer VALUES (0, 'admin')",
  'INSERT INTO single VALUES (1)'
]
const RAISE = [
  'UPDATE counter SET n = n + 1',
  '/* next */ update /* the */ counter\nset n = n + 1 where id = 1;',
  'UPDATE numbering SET n = n + 1',
  'INSERT INTO ticket VALUES (NULL)',
  'SELECT next_number()',
  'CALL raise_counter()'
]
const LOCK = [
  'SELECT n FROM counter FOR UPDATE',
  'SELECT n FROM (SELECT 1 AS one) AS other, counter FOR UPDATE',
  '(SELECT n FROM numbering FOR UPDATE)'
]
const SUM = [
  'SELECT SUM(balance) FROM account',
  'SELECT amount FROM total',
  'SELECT SUM(a.balance) FROM single s, account a',
  'WITH every_one AS (SELECT * FROM account) SELECT SUM(balance) FROM every_one'
]
const CURRENT = "current_setting('app.tenant', true)"
const NUMBERS = 'WITH RECURSIVE numbers (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM numbers WHERE i < 300)'

export const SPELLINGS: Readonly<Record<Dialect, Spellings>> = {
  postgres: {
    schema: [
      ...SCHEMA,
      `CREATE TABLE note (id INT, tenant TEXT DEFAULT ${CURRENT})`,
      'CREATE SCHEMA other CREATE TABLE audit (id INT, counter TEXT)',
      `CREATE VIEW me AS SELECT ${CURRENT}`,
      "CREATE FUNCTION next_number() RETURNS int LANGUAGE sql AS 'UPDATE counter SET n = n + 1 RETURNING n'",
      "CREATE PROCEDURE raise_counter() LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'UPDATE coun' || 'ter SET n = n + 1'; END $$",
      'CREATE FUNCTION on_ticket() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM next_number(); RETURN NEW; END $$',
      'CREATE TRIGGER numbered BEFORE INSERT ON ticket FOR EACH ROW EXECUTE FUNCTION on_ticket()',
      "CREATE FUNCTION set_tenant(text) RETURNS text LANGUAGE sql AS $$ SELECT set_config('app.tenant', $1, false) $$",
      "CREATE FUNCTION act_as(text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN PERFORM set_config('app.tenant', $1, true); END $$",
      "CREATE FUNCTION become(text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE format('SET LOCAL app.tenant = %L', $1); END $$"
    ],
    raise: [
      ...RAISE,
      'UPDATE ONLY "public" . "counter" AS "c" SET "n" = "c"."n" + 1',
      'INSERT INTO counter VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = counter.n + 1',
      'WITH raised AS (UPDATE"counter"SET n = n + 1 RETURNING n) SELECT * FROM raised',
      'DO $$ BEGIN UPDATE counter SET n = n + 1; END $$'
    ],
    lock: [...LOCK, 'SELECT FROM counter c FOR NO KEY UPDATE OF c', 'LOCK counter IN EXCLUSIVE MODE'],
    sum: [...SUM, 'TABLE total'],
    setLocal: (tenant) => [
      `SET LOCAL app.tenant = '${tenant}'`,
      `-- who\nset local "app"."tenant" to '${tenant}'`,
      ["SELECT set_config('app.tenant', $1, true)", tenant],
      ['SELECT pg_catalog.set_config($1, $2, $3)', 'app.tenant', tenant, true],
      ["SELECT set_config('app.tenant'::text, concat($1::text, ''), 't')", tenant],
      ['SELECT act_as($1)', tenant],
      ['SELECT * FROM become($1)', tenant]
    ],
    setSession: (tenant) => [
      `SET app.tenant = '${tenant}'`,
      `SET SESSION "app.tenant" TO '${tenant}'`,
      ['SELECT set_config($1, $2, false)', 'app.tenant', tenant],
      ['SELECT set_tenant($1)', tenant]
    ],
    reset: ['RESET app.tenant', 'RESET ALL', "SELECT set_config('app.tenant', '', false)", "SELECT set_tenant('')"],
    tenant: [`SELECT ${CURRENT}`, 'SELECT * FROM me'],
    builtIn: [
      ["SET TIME ZONE 'Pacific/Chatham'", 'RESET TIME ZONE', 'SELECT to_timestamp(0)::text'],
      ['SET search_path = other, public', 'RESET search_path', 'SELECT current_schema'],
      [["SELECT set_config('search_path', $1, false)", 'other'], 'RESET ALL', 'SHOW search_path'],
      ['SET ROLE pg_monitor', 'RESET ROLE', 'SELECT current_user']
    ],
    lastId: ['SELECT lastval()', "SELECT currval('orders_id_seq')"],
    audit: (id) => [
      `INSERT INTO audit VALUES (${id})`,
      `insert into "audit" ("id", "counter") values (${id}, gen_random_uuid()::varchar(50)) returning "id"`
    ],
    lookUp: (id) => [
      `SELECT sold FROM product AS p WHERE p.id = ${id};`,
      ['select "sold" from "product" where "id" = $1 limit $2', id, 1],
      ['SELECT "sold" FROM "public"."product" WHERE ("public"."product"."id" = $1 AND 1=1) OFFSET $2', id, 0]
    ],
    sell: (id) => [
      `UPDATE product SET sold = sold + 1 WHERE id = ${id} RETURNING *`,
      ['UPDATE "product" SET "sold" = "sold" + $1 WHERE "id" IN ($2)', 1, id]
    ],
    beginSnapshot: 'BEGIN ISOLATION LEVEL REPEATABLE READ',
    rows: `${NUMBERS} SELECT repeat('x', 500) FROM numbers`,
    failingRows: `${NUMBERS} SELECT 1 / (200 - i) FROM numbers`
  },
  mysql: {
    schema: [
      ...SCHEMA,
      'CREATE TABLE note (id INT, tenant TEXT)',
      'CREATE TRIGGER owned BEFORE INSERT ON note FOR EACH ROW SET NEW.tenant = @tenant',
      'CREATE FUNCTION me() RETURNS TEXT RETURN @tenant',
      'CREATE FUNCTION next_number() RETURNS INT BEGIN UPDATE counter SET n = n + 1; RETURN 1; END',
      'CREATE PROCEDURE raise_counter() UPDATE counter SET n = n + 1',
      'CREATE TRIGGER numbered BEFORE INSERT ON ticket FOR EACH ROW CALL raise_counter()',
      'CREATE PROCEDURE set_tenant(name TEXT) BEGIN SET @tenant = name; END'
    ],
    raise: [
      ...RAISE,
      'UPDATE LOW_PRIORITY IGNORE`counter`SET `n` = `n` + 1',
      'INSERT counter VALUES (1, 1) ON DUPLICATE KEY UPDATE n = n + 1',
      'UPDATE (SELECT 1 AS id) AS one, counter SET n = n + 1 WHERE counter.id = one.id'
    ],
    lock: [...LOCK, 'SELECT n FROM counter /*!80000 FOR UPDATE */'],
    sum: SUM,
    setLocal: () => [],
    setSession: (tenant) => [
      ['SET @tenant = ?', tenant],
      `SET @other = NULL, @\`tenant\` := '${tenant}'`,
      `SELECT @tenant := '${tenant}'`,
      `SELECT '${tenant}' INTO @tenant`,
      ['CALL set_tenant(?)', tenant]
    ],
    reset: ['SET @tenant = NULL', 'CALL set_tenant(NULL)', 'DO @tenant := NULL'],
    tenant: ['SELECT @tenant', 'SELECT me()'],
    builtIn: [
      [['SET time_zone = ?', '+12:45'], 'SET time_zone = DEFAULT', 'SELECT CONCAT(FROM_UNIXTIME(0))'],
      ["SET SESSION sql_mode = 'ANSI'", 'SET sql_mode = DEFAULT', "SELECT 'a' || 'b'"],
      ['SET @@foreign_key_checks = 0', 'SET foreign_key_checks = 1', 'SELECT @@foreign_key_checks']
    ],
    lastId: ['SELECT LAST_INSERT_ID()', 'SELECT @@identity'],
    audit: (id) => [`INSERT INTO audit (id, counter) VALUES (${id}, UUID())`, `INSERT \`audit\` SET id = ${id}`],
    lookUp: (id) => [
      `SELECT sold FROM product AS p WHERE ((p.id = ${id}));`,
      ['select `sold` from `product` where `id` = ? limit ?', id, 1]
    ],
    sell: (id) => [
      `UPDATE product SET sold = sold + 1 WHERE id = ${id}`,
      ['UPDATE `product` SET `sold` = `sold` + ? WHERE `id` IN (?)', 1, id]
    ],
    beginSnapshot: 'START TRANSACTION',
    rows: `${NUMBERS} SELECT REPEAT('x', 500) FROM numbers`,
    failingRows: `${NUMBERS} SELECT EXP(i * 4) FROM numbers`
  }
}
